"""What is done to one guest.

- ``inventory``    its size, consoles and addresses, for many guests at once
- ``lifecycle``    start, stop and restart
- ``console``      its serial console and its screen
- ``create``       a new one; ``foreign`` reads one of VMware or Proxmox VE for it
- ``deletion``     deletes its files; ``usage`` has those that other guests need, and
                   ``node_files`` what each node has at a path
- ``census``       the definitions of all guests on all nodes, for creation and deletion
- ``mirror``       which mirror is its own
- ``running``      the guest as libvirt on its node has it
- ``guest_agent``  runs a program in it
- ``address``      another IP address
- ``resize``       another size, network cards and limits
"""
