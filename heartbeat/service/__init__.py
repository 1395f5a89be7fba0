"""What guests serve: each member asks it, and a silent service moves or restarts.

- ``probe``    one question to a service
- ``network``  which addresses may be asked, and whether this node is cut off itself
- ``notes``    what this member remembers from one look to the next
- ``remedy``   when a guest moves, and when it restarts
- ``look``     calls them for all guests, every 10 s

``cluster.services`` reads what the members publish.
"""
