"""The state of a guest's TPM on a volume (docs/decisions/0068).

libvirt runs swtpm as for any guest. Its folder is only a working copy in memory.

- ``volume``   the state on a block device: two copies with checksums
- ``folder``   makes the working copy before a start or a migration, and removes it
- ``record``   which working copies this node has
- ``saver``    the process that writes each change to the volume
- ``swtpm``    finds a guest's swtpm, and stops and continues it
- ``request``  has the target of a migration make the working copy
"""
