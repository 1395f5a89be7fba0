"""The bridges of a node, and the VLANs of guests. Standard library only.

- ``vlan``      a VLAN on a bridge, and its name in a guest's definition
- ``bridges``   which ports lead out of a node
- ``links``     the node's network devices, and whether they can carry a VLAN
- ``node``      makes a VLAN's bridge on this node
- ``request``   asks another node to check or make one
"""
