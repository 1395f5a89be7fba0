"""A message names vmha's command before another tool that does the same job.

The agents are left out: they can be installed without the command.
"""

import ast
import re

import pytest
from lab.checkout.source import production

OPTIONS = "stonith-enabled|no-quorum-policy|concurrent-fencing|placement-strategy"
COMMANDS = {
    "pcs stonith confirm|stonith_admin --confirm": "unblock",
    "pcs stonith fence": "drill",
    "pcs resource enable|crm resource start|virsh start": "start",
    "pcs resource disable|crm resource stop|virsh shutdown": "stop",
    "(pcs|crm) resource restart": "restart",
    "(pcs|crm) resource move [A-Z{]|virsh migrate": "move",
    "pcs resource delete": "remove",
    "virsh destroy": "power-off",
    "virsh (reboot|reset)": "reboot",
    "virsh console": "console",
    "virsh (setmem|setvcpus|blockresize|domif-setlink|attach-|detach-)": "resize",
    f"pcs property set ({OPTIONS})": "apply",
    "pcs (stonith create|node utilization|constraint location [A-Z{])": "edit",
}
EXCEPTIONS = {
    ("heartbeat/guests/lifecycle.py", "start"): "vmha start takes no group",
    ("heartbeat/doctor/checks/guests.py", "power-off"): "Pacemaker knows only one copy",
}


def texts(node):
    """Yield all strings but docstrings; an f-string is one text."""
    if isinstance(node, ast.JoinedStr):
        yield ast.unparse(node)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from texts(child)


def missing_commands(tree):
    for text in filter(re.compile("pcs |crm |virsh |stonith_").search, texts(tree)):
        for pattern, command in COMMANDS.items():
            match = re.search(pattern, text)
            if match and f"vmha {command}" not in text[: match.start()]:
                yield command


def test_no_message_prefers_another_tool():
    modules = [m for m in production() if m.path.startswith("heartbeat/")]
    missing = {(m.path, name) for m in modules for name in missing_commands(m.tree)}
    assert missing == set(EXCEPTIONS)


@pytest.mark.parametrize(
    ("source", "missing"),
    [
        ('say("run pcs " f"stonith confirm {node}")', ["unblock"]),
        ('say("virsh reboot, or vmha reboot")', ["reboot"]),
        ('say(f"vmha stop {guest}, or pcs resource disable {guest}")', []),
    ],
)
def test_such_a_message_is_recognized(source, missing):
    assert list(missing_commands(ast.parse(source))) == missing
