"""A guest from a backup enters the cluster under the same rules as one of create."""

import itertools

import pytest
from lab.operations.backup import NAME, Protected
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster import definitions
from vmha.heartbeat.cluster.live import Moved
from vmha.heartbeat.cluster.observed import NodeState
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.render import marks

CLONE = ("clone", "db1", "db2", "--at", NAME, "--yes")
RESTORE = ("backup", "restore", "db1", "--as", "db2", "--at", NAME, "--yes")
COMMANDS = pytest.mark.parametrize("words", [CLONE, RESTORE], ids=["clone", "restore"])
HOUR_S = 3600
SILENT = Unreachable("cibadmin did not answer in time")
BAN = '<rsc_location id="{}" rsc="db1" node="n2" score="-INFINITY"/>'
COUNTED = '<nvpair id="counted" name="placement-strategy" value="utilization"/>'
FENCE = '<primitive id="fence" class="stonith" type="fence_vmha_ipmi"/>'
CAPACITY = """<utilization id="{0}-u"><nvpair id="{0}-cpu" name="cpu" value="8"/>
<nvpair id="{0}-memory" name="hv_memory" value="{1}"/></utilization>"""


class Counted(Protected):
    """Its nodes have ``room_mib`` each, and ``changes`` alter its state."""

    def __init__(self, *fixtures):
        super().__init__(*fixtures)
        self.room_mib, self.changes = {"n1": 4096, "n2": 4096}, {}
        self.bans = []
        self.quorum = Quorum(two_node=True)

    def _read(self, deadline):
        if self.added is not None:
            return self.added
        cib = super()._read(deadline)
        cib.find(".//cluster_property_set").append(etree.fromstring(COUNTED))
        cib.find(".//resources").append(etree.fromstring(FENCE))
        for ident in self.bans:
            cib.find(".//constraints").append(etree.fromstring(BAN.format(ident)))
        for node in cib.iterfind("configuration/nodes/node"):
            name = node.get("uname")
            node.append(etree.fromstring(CAPACITY.format(name, self.room_mib[name])))
        return cib

    def state(self, deadline):
        return super().state(deadline)._replace(**self.changes)

    def has(self, guest):
        return guest in self.state(None).resources

    def files(self):
        return sorted(path.name for path in self.folder.glob("*db2*"))


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Counted(tmp_path, monkeypatch)


@pytest.fixture
def after_the_copy(monkeypatch):
    """Let something happen when the disks and the definition have been written."""

    def arrange(event):
        spread = definitions.spread
        monkeypatch.setattr(definitions, "spread", lambda *a: (spread(*a), event()))

    return arrange


LOST = {"n1": NodeState("n1", True), "n2": NodeState("n2", False, is_unclean=True)}
UNFIT = [({"has_quorum": False}, "no-quorum"), ({"nodes": LOST}, "not-whole")]


@COMMANDS
@pytest.mark.parametrize(("changes", "code"), UNFIT)
def test_nothing_is_copied_for_a_cluster_that_can_take_no_guest(
    context, words, changes, code
):
    context.changes = changes
    assert context.vmha(*words, "--force")[0] == 1
    assert (context.codes("refusal"), context.files()) == ([code], [])


@pytest.mark.parametrize("changes", [changes for changes, _ in UNFIT])
def test_after_the_copy_it_waits_for_a_cluster_that_can_take_it(
    context, after_the_copy, changes
):
    def sleep(_):
        assert not context.has("db2")
        context.time_s += HOUR_S
        if context.time_s - began_s >= 3 * HOUR_S:
            context.changes.clear()

    began_s, context.sleep = context.time_s, sleep
    after_the_copy(lambda: context.changes.update(changes))
    code, _, err = context.vmha(*RESTORE)
    assert (code, context.has("db2"), context.changes) == (0, True, {}), err


@pytest.mark.parametrize("is_forced", [False, True])
def test_a_guest_whose_room_was_taken_during_the_copy_is_kept_stopped(
    context, after_the_copy, is_forced
):
    after_the_copy(lambda: context.room_mib.update(n1=1, n2=1))
    options = ["--force"] if is_forced else []
    code, _, err = context.vmha(*CLONE, *options)
    role = Configuration(context.added).meta("db2").get("target-role")
    assert (context.has("db2"), len(context.files())) == (True, 2)
    assert (code, role) == ((0, None) if is_forced else (1, "Stopped"))
    assert ("until vmha start db2: Pacemaker could not start" in err) != is_forced


@pytest.mark.parametrize("prefix", [moves.PREFIX, marks.RESTART, "cli-ban-"])
def test_what_holds_the_original_for_a_moment_is_not_copied(
    context, after_the_copy, prefix
):
    after_the_copy(lambda: context.bans.append(f"{prefix}db1"))
    code, _, err = context.vmha(*CLONE)
    assert (code, context.added.xpath("//rsc_location/@rsc")) == (0, ["db1"]), err


def test_a_reserve_that_was_lost_during_the_copy_does_not_undo_a_restore(
    context, after_the_copy
):
    context.room_mib["n2"] = 1
    assert context.vmha(*RESTORE)[0] == 1
    assert context.codes("refusal") == ["forecast"]
    context.room_mib["n2"] = 4096
    after_the_copy(lambda: context.room_mib.update(n2=1))
    code, _, err = context.vmha(*RESTORE)
    assert (code, context.has("db2")) == (0, True), err


@pytest.mark.parametrize(
    ("error", "taken_at"),
    [(SILENT, 1), (SILENT, 2), (SILENT, None), (Moved("0.1.0", "0.2.0"), 1)],
    ids=["taken", "taken the second time", "never taken", "cibadmin timed out"],
)
def test_a_patch_without_an_answer_counts_if_the_cluster_has_the_guest(
    context, error, taken_at
):
    def unanswered(*arguments):
        if next(tries) == taken_at:
            context._change(*arguments)
        raise error

    tries = itertools.count(1)
    context.cluster.change = unanswered
    code, _, _ = context.vmha(*CLONE)
    is_taken = taken_at is not None
    assert (code == 0, context.has("db2"), bool(context.files())) == (is_taken,) * 3
