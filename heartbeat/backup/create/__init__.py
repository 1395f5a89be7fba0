"""Makes copies of running guests: ``vmha backup create``.

- ``dispatch``   finds the node that makes it
- ``node``       the backup of one guest of this node from end to end
- ``chain``      whether a copy is a full one or has only the changes; pure
- ``copying``    one copy of a running guest
- ``container``  one copy of a running container
- ``retention``  which copies are kept, and why; pure
- ``pruning``    deletes the others, if that is safe
"""
