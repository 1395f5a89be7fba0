"""Keeps the new disks in a guest's AppArmor profile while they pivot.

After each pivot libvirt writes the profile anew, without the targets of the other
copies (virt-aa-helper.c, get_files). 9.0 also leaves out the disk that has just pivoted
(qemuBlockJobProcessEventConcludedCopyPivot). QEMU opens a raw target again when it
pivots, and any image when the guest migrates. So the lost rules are added again, with
the call by which libvirt had added them (security_apparmor.c, load_profile).
"""

from __future__ import annotations

import os
from collections.abc import Collection
from pathlib import Path

from vmha.agents.domainxml import devices
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

HELPER = "/usr/lib/libvirt/virt-aa-helper"
PROFILES = "/etc/apparmor.d/libvirt"


class Profile:
    """That of the running guest with this UUID."""

    def __init__(self, uuid: str) -> None:
        self._name = f"libvirt-{uuid}"
        self._rules = Path(PROFILES, f"{self._name}.files")

    def exists(self) -> bool:
        """Return whether libvirt confines the guest with AppArmor."""
        return vfs.exists(self._rules)

    def allow(self, running: Document, disks: Collection[str], limit: Deadline) -> None:
        """Add the disks' new images if it lacks them; raises AgentError or OSError."""
        for path in devices.newest_paths(running, disks):
            if os.fsencode(f'"{os.path.realpath(path)}" r') in self._rules.read_bytes():
                continue
            argv = [HELPER, "-r", "-u", self._name, "-F", path]
            result = process.run(argv, limit, stdin=running.text)
            if result.exit_code:
                raise Refused(f"{path}: {' '.join(result.stderr.split())}")
