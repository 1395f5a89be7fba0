"""Where a node keeps secrets. They are read only to find their values elsewhere."""

from __future__ import annotations

import base64
import glob
import os
import re
from collections.abc import Callable, Iterator

from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.support.masking import Masker

READS_S = 5.0
EACH_LINE = r"^(.+)$"
ASSIGNED = r"""(?i)^[ \t]*(?:export )?[\w.]*(?:pass|secret|key|token)\w*[ \t]*=(.+)$"""
# By the first word of the parameter that names the file.
NAMED = {
    "password": EACH_LINE,
    "webhook": EACH_LINE,
    "login": r"\n(.+)",  # the first line is the user
    "offsite": ASSIGNED + r"|^.*=(.*://.*:.*@.*)$",
}
PLACES = {
    "/etc/vmha/bmc*": EACH_LINE,
    "/etc/vmha/*.secret": EACH_LINE,
    "/etc/vmha/sites/*/key": r"^([^-].+)$",
    "/etc/pacemaker/bmc*": r"\A([^-].*)",  # not a certificate
    "/etc/pacemaker/authkey": EACH_LINE,
    "/etc/corosync/authkey": EACH_LINE,
    "/etc/booth/*key": EACH_LINE,
    "/var/lib/pacemaker/lrm/secrets/*/*": EACH_LINE,
    "/var/lib/vmha/account.json": r'"password": *"([^"]+)"',
    "/etc/libvirt/secrets/*.base64": EACH_LINE,
    "/etc/libvirt/qemu.conf": r"^[ \t]*\w+_password[ \t]*=(.+)$",
    "/etc/ceph/*keyring": ASSIGNED,
    "/etc/drbd.d/*": r'shared-secret\s+"([^"]+)"',
    "/etc/iscsi/iscsid.conf": ASSIGNED,
    "/etc/nut/upsd.users": ASSIGNED,
    "/etc/ups/upsd.users": ASSIGNED,
    "/etc/nut/upsmon.conf": r'^MONITOR(?:\s+\S+){3}\s+("[^"]*"|\S+)',
    "/etc/ups/upsmon.conf": r'^MONITOR(?:\s+\S+){3}\s+("[^"]*"|\S+)',
}


def teach(masker: Masker, warn: Callable[[str], None]) -> None:
    """Let it learn the usual files, and those that its documents have named."""
    sources = [(path, NAMED[kind]) for path, kind in masker.files.items()]
    for place, pattern in PLACES.items():
        sources += [(path, pattern) for path in glob.glob(place)]
    for path, pattern in sources:
        if not os.path.isfile(path):
            continue
        try:
            content = files.read_bytes(path, Deadline(READS_S))
        except AgentError:
            warn(f"{path} cannot be read: its secret is masked only beside its name")
            continue
        for value in _values(content, pattern):
            masker.learn(value)


def _values(content: bytes, pattern: str) -> Iterator[str]:
    text = content.decode("utf-8-sig", errors="replace")
    if "\ufffd" in text:  # a binary key
        yield content.hex()
        yield base64.b64encode(content).decode()
    for match in re.finditer(pattern, text, re.MULTILINE):
        for value in filter(None, match.groups()):
            yield value.strip().strip("\"'")
