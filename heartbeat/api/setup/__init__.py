"""``vmha setup``: ``cluster`` makes or extends a cluster, ``changes`` has the rest.

``checklist`` is what all forms share.
"""
