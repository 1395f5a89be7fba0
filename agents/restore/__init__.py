"""A host's part of a live restore: a guest runs on an image that lacks data yet.

- ``overlay``  such an image, and the record of what it needs
- ``blocks``   a backup's file, of which each block is verified when it is read
- ``server``   serves those files to QEMU
- ``clients``  who may connect to it
- ``stream``   lets QEMU copy the data, and proves that the image has all
- ``keeper``   the process with the server and the stream of one image
- ``service``  starts that process, and reads its report
- ``request``  the same from another node

``vm.live_restore`` has the agent's calls. Why: docs/decisions/0066.
"""
