"""What is done to one guest.

- ``lifecycle``    start, stop and restart
- ``console``      its serial console and its screen
- ``create``       a new one; ``foreign`` reads one of VMware or Proxmox VE for it
- ``library``      the ISOs and images from which guests are made
- ``deletion``     deletes its files; ``usage`` has those that other guests need, and
                   ``node_files`` what each node has at a path; ``deletion_journal``
                   lets a killed deletion be repeated
- ``rename``       another name
- ``address``      another IP address
- ``resize``       another size, network cards and limits
"""
