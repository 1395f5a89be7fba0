"""The script that gives libvirt a key of Ceph. Pure.

It uses the library, not virsh. Under SELinux a virsh that Pacemaker starts is confined,
and may not open its caller's pipe as /dev/stdin (rhcs.te and virt.te in the policy of
CentOS Stream 9). It imports nothing of vmha, which may be older on another host.
"""

from __future__ import annotations

import shlex
import sys

_PROGRAM = """\
import base64, sys, libvirt
libvirt.registerErrorHandler(lambda *_: None, None)
try:
    key = base64.b64decode(sys.stdin.read())
    libvirt.open(sys.argv[1]).secretDefineXML(sys.argv[2]).setValue(key)
except (libvirt.libvirtError, ValueError) as error:
    sys.exit(str(error))
"""


def storing(uri: str, usage: str) -> str:
    """Return the script that stores $key, in base64, as a secret of the type ceph.

    printf is part of the shell, so the key is on no command line. The UUID is fixed,
    so several starts may run this at once.
    """
    import uuid
    from html import escape

    own = uuid.uuid5(uuid.NAMESPACE_URL, usage)
    xml = (
        f'<secret ephemeral="no" private="yes"><uuid>{own}</uuid>'
        f'<usage type="ceph"><name>{escape(usage)}</name></usage></secret>'
    )
    command = shlex.join([sys.executable, "-I", "-c", _PROGRAM, uri, xml])
    return f'printf %s "$key" | {command}'
