"""Makes copies of guests: ``vmha backup create``.

- ``dispatch``   finds the node that makes it
- ``node``       the backup of one guest of this node from end to end
- ``chain``      whether a copy is a full one or has only the changes; pure
- ``copying``    one copy of a running guest
- ``stopped``    one copy of a stopped guest
- ``container``  one copy of a container
- ``retention``  which copies are kept, and why; pure
- ``pruning``    deletes the others, if that is safe
"""
