"""Boots a backup or a replica where it reaches nobody, for a drill.

- ``boot``       a drill from end to end
- ``isolation``  shuts the guest in; pure
- ``network``    its network, which leads nowhere
- ``loop``       shows the copy's images as read-only devices
- ``life``       waits for a sign of life
"""
