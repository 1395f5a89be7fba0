"""``vmha backup``: one function for each action.

- ``create``     create
- ``catalog``    list, verify
- ``offsite``    send, fetch
- ``files``      files, extract
- ``drill``      drill
- ``restore``    restore, confirm, revert; ``restore --as`` is in ``api.clone``

Only ``restore`` has operations. The rest leaves guests and cluster as they were, and
never waits for the claim. Backups can be listed and fetched without libvirt.
"""
