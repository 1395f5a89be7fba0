"""The part of a resize for drives, links, the boot order and the next start.

- ``edit``    one step on one node, and how it is sent there
- ``drives``  disks and CD drives in a guest's XML; pure
- ``size``    processors and memory beyond a definition's maximum; pure
- ``plan``    the edits that a request needs, and what speaks against them
- ``devices``      removed disks, links and the boot order in a guest's XML; pure
- ``device_plan``  the edits of those, and what speaks against them; pure
- ``node``    carries an edit out

Edits have formats of their own, so that every other resize still works with nodes of
the release 2b4736ed, which refuses unknown fields.
"""
