"""Other hardware for a running guest, in its definitions and for Pacemaker as well.

- ``definition``   the hardware in a guest's XML: read, and changed; pure
- ``cards``        its network cards there; pure
- ``limits``       its limits there; pure
- ``slots``        its PCI slots there; pure
- ``layout``       elements come and go, and the rest of the XML stays as it is; pure
- ``change``       what a request leads to, and what needs a restart; pure
- ``utilization``  what Pacemaker counts for a guest: read, and changed; pure
- ``margin``       what the forecast says against it; pure
- ``node``         the steps on one node: its definition, its running guest
- ``container``    what a container cannot get; pure
- ``live``         the running guest itself
- ``edits``        drives, links, the boot order, and a size for the next start
- ``volumes``      new and larger disks where the storage has volumes
- ``calls``        has a node carry out a step, over ssh
- ``plan``         what is known before the first step
- ``journal``      the change that is under way, as the CIB has it; pure
- ``execute``      one change from its first step to its last, or back

A definition may contain secrets, so it never leaves its node: each node changes its
own. Every step names the hardware before and after it. If it finds neither, somebody
else has changed it, and it is left alone.
"""
