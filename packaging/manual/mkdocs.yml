# For packaging/build-site. It must work with MkDocs 1.4 and Material 8 (Debian 12),
# and with MkDocs 1.6 and Material 9 (Debian 13). hooks.py makes the menu.
site_name: !ENV [SITE_NAME, vmha]
site_description: Highly available virtual machines on Pacemaker and Corosync
copyright: Apache License 2.0
docs_dir: ../../docs
use_directory_urls: false # a browser opens no index.html in a folder on the disk
hooks: [hooks.py]
extra_css: [assets/manual.css]

theme:
  name: material
  custom_dir: theme
  font: false # it would come from another host
  logo: assets/logo.svg
  favicon: assets/logo.svg
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.tabs
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Dark colours }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Light colours }

plugins:
  - search: { separator: '[\s\-,.:;=/()]+' } # finds detection_ms in cluster.detection_ms

markdown_extensions:
  - pymdownx.escapeall
  - pymdownx.highlight: { line_spans: __line }
  - pymdownx.superfences
  - sane_lists
  - toc: { permalink: true, toc_depth: 3 }
