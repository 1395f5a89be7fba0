"""``vmha mirror`` gives up data only where that is the way out, and says what."""

import pytest
from lab.clusters.patient import Patient
from lab.operations.mirror import EQUAL, SIZE, SOURCE, SPLIT, TARGET, Mirrored, side
from unit.heartbeat.doctor.mirror_faults import GUEST, mirror

from vmha.agents.mirror import resource
from vmha.heartbeat.cluster.observed import NodeState
from vmha.heartbeat.storage.mirror_status import MirrorStatus

OUTDATED, SILENT = (
    side("WFConnection", "Outdated/DUnknown"),
    MirrorStatus(problem="no route"),
)
DISKLESS = side("Connected", "Diskless/Inconsistent")
KEEP = ("mirror", "keep", "web1", "n1", "--yes")


@pytest.mark.parametrize(
    ("kept", "other", "code"),
    [
        (EQUAL, EQUAL, "no-choice"),
        (TARGET, SOURCE, "peer-has-data"),
        (OUTDATED, side("WFConnection", "Consistent/DUnknown"), "peer-has-data"),
        (OUTDATED, MirrorStatus(), "peer-has-data"),  # on standby
        (OUTDATED, SILENT, "peer-unknown"),
        (*SPLIT[::-1], "in-use"),
        (SILENT, OUTDATED, "no-copy"),
        (DISKLESS, OUTDATED, "no-copy"),
        (side("Connected", "Inconsistent/Diskless"), DISKLESS, "inconsistent"),
    ],
)
def test_a_copy_is_not_kept_at_a_needless_risk(monkeypatch, kept, other, code):
    context = Mirrored(monkeypatch, kept, other).context
    assert context.vmha(*KEEP)[0] == 1
    assert (context.codes("refusal"), context.effects) == ([code], [])


@pytest.mark.parametrize(("kept", "step"), [(OUTDATED, "trust"), (SPLIT[1], "connect")])
def test_the_last_copy_is_kept_only_after_the_peer_was_fenced(monkeypatch, kept, step):
    pair = Mirrored(monkeypatch, kept, SILENT)
    pair.cib.set("have-quorum", "1")
    pair.context.observed.nodes["n2"] = NodeState("n2", False)
    assert pair.context.vmha(*KEEP, "--force")[0] == 1
    pair.cib.find("status")[1].attrib.update({"crmd": "offline", "expected": "down"})
    code, out, _ = pair.context.vmha(*KEEP)
    assert (code, pair.context.effects) == (0, [("n1", step)])
    assert "lost, confirmed writes too" in out


def test_a_split_brain_is_shown_with_both_choices(monkeypatch):
    context = Mirrored(monkeypatch, *SPLIT).context
    code, out, _ = context.vmha("mirror")
    assert (code, context.effects) == (1, [])
    first, second = out.split("vmha mirror keep web1 ")[1:]
    assert ("4 MiB" in first, "8 KiB" in second) == (True, True)


def test_a_verification_that_has_not_read_everything_does_not_count(monkeypatch):
    pair = Mirrored(monkeypatch, EQUAL, EQUAL)
    pair.compared = SIZE - 4096
    assert pair.context.vmha("mirror", "verify")[0] == 1
    assert pair.context.effects == [("n1", "verify")]


@pytest.mark.parametrize(
    ("dc", "files", "count"), [("n1", ["web1"], 1), ("n2", ["web1"], 0), ("n1", [], 0)]
)
def test_the_timer_verifies_once_and_only_on_the_dc(monkeypatch, dc, files, count):
    context = Mirrored(monkeypatch, EQUAL, EQUAL).context
    context.observed = context.observed._replace(dc=dc)
    monkeypatch.setattr(resource, "names", lambda: files)
    assert [context.vmha("mirror", "verify", "--timer")[0] for _ in "12"] == [0, 0]
    assert context.effects.count(("n1", "verify")) == count


def test_check_finds_nothing_in_a_healthy_mirror_but_misses_a_silent_node():
    well = Patient()
    mirror()(well)
    assert (well.found(), well.report().exit_code) == ([], 0)
    del well.facts["n2"]["mirrors"]
    assert well.report().exit_code == 3


def test_the_device_of_a_mirror_that_is_down_is_no_missing_storage():
    ill = Patient()
    mirror("")(ill)
    ill.lacks("n2", GUEST, "disks", "/dev/drbd200 is not there")
    assert {name for name, *_ in ill.found()} == {"mirror-state"}
