"""The CIB on the disk of a fake member, for fakes that really run their scripts."""

import threading

from lxml import etree

from vmha.heartbeat.cluster import shutdown

_TREE = threading.Lock()  # all members are asked at once, and share one lxml tree


def on_disk(script, read, path):
    """Return the script; one that looks at the stored CIB finds ``read(None)``."""
    if shutdown.STORED_CIB not in script:
        return script
    with _TREE:
        path.write_bytes(etree.tostring(read(None)))
    path.with_name(f"{path.name}.sig").touch()
    return script.replace(shutdown.STORED_CIB, str(path))
