"""Off-site copies: ``vmha backup send`` and ``fetch``.

- ``sending``     stores the newest copy there, and deletes those that are not kept
- ``fetching``    brings a copy back into the folder of copies
- ``owners``      whose a snapshot is
- ``repository``  restic's repository
"""
