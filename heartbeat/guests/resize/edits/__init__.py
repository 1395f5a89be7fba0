"""The part of a resize that gives new disks, another ISO, or a size for the next start.

- ``edit``    one step on one node, and how it is sent there
- ``drives``  disks and CD drives in a guest's XML; pure
- ``size``    processors and memory beyond a definition's maximum; pure
- ``plan``    the edits that a request needs, and what speaks against them
- ``node``    carries an edit out

Edits have formats of their own, so that every other resize still works with nodes of
the release 2b4736ed, which refuses unknown fields.
"""
