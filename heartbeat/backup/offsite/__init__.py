"""Off-site copies: ``vmha backup send`` and ``fetch``.

- ``repository``  restic's repository
"""
