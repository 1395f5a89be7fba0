"""Shell commands inside a guest, through its qemu-ga and virsh, past vmha."""

from __future__ import annotations

import base64
import json
from typing import TYPE_CHECKING, Any

from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Callable

CHANNEL = (
    "<channel type='unix'>"
    "<target type='virtio' name='org.qemu.guest_agent.0'/></channel>"
)
PATIENCE_S = 240


def shell(virsh: Callable[..., str], guest: str, script: str) -> str:
    """Return what a script prints in a guest, which may still boot.

    ``virsh`` returns the standard output of virsh with these words, also if it fails.
    """
    answer: dict[str, Any] = {}

    def ask(command: str, **arguments: object) -> bool:
        words = json.dumps({"execute": command, "arguments": arguments})
        said = virsh("qemu-agent-command", guest, words).strip()
        answer.update(json.loads(said)["return"] if said else {})
        return bool(said)

    def has_ended() -> bool:
        return ask("guest-exec-status", pid=answer["pid"]) and bool(answer["exited"])

    until(PATIENCE_S, lambda: ask("guest-ping"), f"the agent of {guest} is silent")
    program = {"path": "/bin/sh", "arg": ["-ec", script], "capture-output": True}
    assert ask("guest-exec", **program), f"{guest} does not run {script}"
    until(PATIENCE_S, has_ended, f"{script} does not end in {guest}")
    out, err = (base64.b64decode(answer.get(f"{n}-data", "")) for n in ("out", "err"))
    assert answer.get("exitcode") == 0, f"{script}: {err!r}"
    return out.decode(errors="replace")
