"""What is done to one running guest.

- ``running``      the guest as libvirt on its node has it
- ``guest_agent``  runs a program in it
- ``address``      another IP address
- ``resize``       another size, network cards and limits
"""
