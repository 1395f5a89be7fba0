"""Only domain/ and agents/ search a guest's definition for disks and interfaces."""

import ast
import re

import pytest
from lab.checkout.source import production, walk

DEVICE = re.compile(r"(?:^|[/:|\[ ])(?:disk|interface|filesystem)(?:$|[/\[@ ])")
IN_DOMAIN = re.compile(r"devices/+(?:disk|interface|filesystem)\b")
SEARCHES = {
    *("find", "findall", "findtext", "iter", "iterfind", "xpath"),
    *("parts", "attributes", "text_at", "at"),
}
# Tables of all that a definition from the other site may have, or loses.
ALLOW_LIST = {"heartbeat/site/vocabulary.py", "heartbeat/site/host_ends.py"}


def texts(tree):
    constants = [node for node in walk(tree) if isinstance(node, ast.Constant)]
    return [node.value for node in constants if isinstance(node.value, str)]


def searches(tree):
    if any(map(IN_DOMAIN.search, texts(tree))):
        return True
    for call in (node for node in walk(tree) if isinstance(node, ast.Call)):
        name = getattr(call.func, "attr", None) or getattr(call.func, "id", "")
        if name in SEARCHES and any(map(DEVICE.search, texts(call))):
            return True
    return False


def test_capabilities_get_devices_from_the_definition():
    found = {
        module.path
        for module in production()
        if not module.path.startswith(("agents/", "heartbeat/domain/"))
        and searches(module.tree)
    }
    assert found == ALLOW_LIST


@pytest.mark.parametrize(
    "source",
    [
        'PATH = "devices/interface/mac"',
        "path = f\"devices/disk/target[@dev='{name}']\"",
        'devices.findall("disk")',
        'root.iter("interface")',
        'at(root, ".//disk/source")',
    ],
)
def test_a_search_is_recognized(source):
    assert searches(ast.parse(source))


def test_a_new_element_is_no_search():
    assert not searches(ast.parse('etree.SubElement(devices, "disk")'))
