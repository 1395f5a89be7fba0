"""Each writer of the CIB obeys heartbeat/cluster/transition.py, or is listed here."""

import ast
import re

import pytest
from architecture.test_virsh import strings
from lab.checkout.source import production, walk

from vmha.heartbeat.cluster.transition import WRITES

DOORS = {"heartbeat/cluster/live.py", "heartbeat/cluster/transition.py"}
# Each of its scripts runs through Shells, which looks for WRITES.
SETUP = "heartbeat/setup/"
HARMLESS = {
    "heartbeat/cluster/arming.py": "its guard waits until Pacemaker is idle",
    "heartbeat/nodes/held_starts.py": "it is called only while Pacemaker is idle",
    "heartbeat/recovery/clearing.py": "a round ends when a migration is in the way",
    "heartbeat/service/look.py": "it writes only while Pacemaker is idle",
    "heartbeat/operation/claim.py": "a private attribute is not in the CIB",
    "heartbeat/domain/guard.py": "a guest that may be frozen is reported at once",
    "heartbeat/switch/agents.py": "api/switch.py waits; then maintenance mode is on",
    "heartbeat/switch/plan.py": "--show-metadata only reads",
    "heartbeat/cluster/digests.py": "--digests only reads",
    "heartbeat/cluster/options.py": "--list-options only reads",
    "heartbeat/forecast/proof.py": "it returns a command for setup",
    "heartbeat/forecast/retries.py": "it returns a command for recovery",
    "heartbeat/render/pcs.py": "it prints commands for a person",
}
# The methods of agents.pacemaker.Cluster that change the CIB.
METHODS = {
    *("set_capacity", "set_utilization", "remove_utilization", "report_failure"),
    *(
        "set_attribute",
        "set_permanent_attribute",
        "remove_attribute",
        "repeat_monitor",
    ),
}
# A tool where a shell expects a command; a remedy names it inside a sentence.
COMMAND = re.compile(
    r"(?:^ *|[;|&{] |\$\(|\b(?:if|exec|then|do|timeout \S+) )(?:/usr/sbin/)?"
    r"(?=((?:cibadmin|crm_|attrd_|pcs).*))",
    re.MULTILINE,
)
# These only advise a person, also in sentences that begin with the command.
REMEDIES = ("heartbeat/doctor/", "heartbeat/command/")


def command_lines(tree):
    """Yield each list of words as one line, and the commands in all other strings."""
    for node in walk(tree):
        if isinstance(node, (ast.List, ast.Tuple)):
            words = [one for one in node.elts if isinstance(one, ast.Constant)]
            yield " ".join(str(one.value) for one in words).removeprefix("/usr/sbin/")
    is_query = re.compile(r"""['"]cibadmin['"], ['"]--query""")
    source = is_query.sub("'query', '", ast.unparse(tree))
    for text in strings(ast.parse(source)):
        yield from COMMAND.findall(text)


def called(tree):
    calls = [node.func for node in walk(tree) if isinstance(node, ast.Call)]
    return {getattr(one, "attr", None) or getattr(one, "id", "") for one in calls}


def writes(tree):
    return any(map(WRITES.match, command_lines(tree))) or bool(called(tree) & METHODS)


def bypasses(tree):
    return writes(tree) and not called(tree) & {"await_migrations", "at_once"}


def test_each_module_that_changes_the_cib_waits_for_migrations_or_has_a_reason():
    found = {
        module.path
        for module in production()
        if module.path.startswith("heartbeat/")
        and not module.path.startswith((SETUP, *REMEDIES, *DOORS))
        and bypasses(module.tree)
    }
    assert found == set(HARMLESS)


@pytest.mark.parametrize(
    "source",
    [
        'run(["cibadmin", "--modify", "--xml-text", xml])',
        'run(["/usr/sbin/crm_ticket", "--revoke"])',
        'run(["pcs", "resource", "disable", name])',
        'tool("crm_attribute", "--update", value)',
        'nodes.run(node, f"set -e\\ncrm_resource --refresh -r {name}")',
        'nodes.run(node, "true && attrd_updater -n a -U 1")',
        "context.tools.set_attribute(name, value, deadline)",
    ],
)
def test_a_new_writer_is_recognized(source):
    assert bypasses(ast.parse(source))
    assert not bypasses(ast.parse(f"context.await_migrations(); {source}"))


@pytest.mark.parametrize(
    "source", ['run(["cibadmin", "--query"])', 'say("then run pcs resource refresh")']
)
def test_a_query_and_a_remedy_are_no_writers(source):
    assert not writes(ast.parse(source))
