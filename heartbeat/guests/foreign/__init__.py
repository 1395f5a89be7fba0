"""Brings in a guest of VMware, Hyper-V or Proxmox VE: ``vmha create --from``.

- ``source``      chooses the reader, and fills the new guest's disks
- ``guest``       what each reader returns
- ``proxmox``     reads a guest's configuration, and finds its volumes
- ``vmx``         reads a .vmx file
- ``ovf``         reads the descriptor of a ``package``, an OVA
- ``vmware``      what these two share: identity, firmware, devices
- ``images``      checks disk images; ``files`` checks paths and locks
- ``owners``      keeps the files of the cluster's guests out
- ``conversion``  runs virt-v2v
"""
