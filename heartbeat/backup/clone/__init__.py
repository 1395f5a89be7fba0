"""New guests from copies: ``vmha clone`` and ``vmha backup restore --as``.

- ``original``  the copy: a backup, or a temporary one
- ``new_guest`` the disks and the definition of the new guest
- ``sizing``    its processors and memory; pure
- ``sysprep``   its host name, keys and address: virt-sysprep, cloud-init
- ``container`` the same for a container, with its folders and its network
- ``resource``  its resource, made after the original's; pure
- ``batch``     one step for several new guests at once
- ``newcomer``  plans and writes all that, for ``apply.registration``
"""
