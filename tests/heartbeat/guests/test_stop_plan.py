"""The plan of a stop says whether the guest shuts down, and how long that may take."""

import pytest
from lab.operations.lifecycle import Scheduled, own_guest


@pytest.mark.parametrize(
    ("command", "parameter", "value", "words"),
    [
        ("stop", "force_stop", "false", "powered off after at most 4 min"),
        ("restart", "force_stop", "false", "at most 4 min. It then starts on n1"),
        ("stop", "force_stop", "true", "at once, without a shutdown"),
        ("power-off", "force_stop", "false", "at once, without a shutdown"),
        ("stop", "hypervisor", "lxc:///", "killed after at most 4 min"),
    ],
)
def test_the_plan_says_how_the_guest_ends(
    monkeypatch, command, parameter, value, words
):
    more = (
        f'<instance_attributes id="i"><nvpair id="p" name="{parameter}" '
        f'value="{value}"/></instance_attributes><operations>'
        '<op id="o" name="stop" interval="0" timeout="240s"/></operations></primitive>'
    )
    resource = own_guest("a").replace("</primitive>", more)
    context = Scheduled(monkeypatch, resource, a="n1").context
    code, out, _ = context.vmha(command, "a", "--dry-run")
    assert (code, out.count(words)) == (0, 1), out
