"""Off-site copies: ``vmha backup send`` and ``fetch``.

- ``sending``        stores the newest copy there
- ``tidying``        deletes those that are not kept
- ``missing_disks``  which of those stay, as the last ones with a disk
- ``fetching``       brings a copy back into the folder of copies
- ``owners``         whose a snapshot is
- ``repository``     restic's repository
"""
