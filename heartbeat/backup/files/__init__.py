"""Single files from a backup. The node mounts nothing, and trusts nothing in it.

- ``tree``         the files as the guest saw them, and how a path leads through them
- ``appliance``    that tree for a virtual machine, through libguestfs
- ``archives``     that tree for a container
- ``members``      reads the tar archives that both deliver
- ``destination``  the new folder on the node; only it writes what comes from a guest
"""
