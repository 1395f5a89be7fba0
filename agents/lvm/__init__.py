"""``ocf:vmha:VolumeGroup``, and all that activates guests' volumes on a shared LUN.

volumes      their names, and LVM's commands
activation   which of them are active on this node
main         the agent
"""
