"""Keeper, handler and role on one node; the kernel is a recording."""

import os
from contextlib import suppress

import pytest
from unit.agents.mirror.ends import FIRST, PROC, SECOND
from unit.agents.world import Clock, operation

from vmha.agents import attributes, cib, pacemaker
from vmha.agents.domainxml import document
from vmha.agents.mirror import drbd, exchange, handler, marks, resource, state
from vmha.agents.mirror.keeper import Keeper
from vmha.agents.protocol import process
from vmha.agents.protocol.agent import Outcome
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.vm import inside, role, start
from vmha.agents.vm.presence.record import RecordStore

ALLOW, FORBID = "--allow-two-primaries=yes", "--allow-two-primaries=no"


class Node:
    """DRBD's tools and Pacemaker; ``effects`` has the situation after a command."""

    def __init__(self, folder):
        self.proc, self.commands, self.effects = folder / "proc", [], {}
        self.private, self.changes, self.is_moving = {}, [], False
        self.operation = operation("monitor", {"mirror": "web"}, 100, Clock(), 10)
        self.operation.migrate_target = "node2"
        self.keeper = Keeper(self, "node2", self.operation.log, 15, Clock())

    def be(self, situation, end=None):
        self.proc.write_text(PROC[situation])
        if end:
            resource.write(end, "secret")

    def run(self, words, _deadline):
        command = words[-1] if words[1] == "net-options" else words[1]
        self.commands.append(command)
        effect = self.effects.get(command)
        if effect in PROC:
            self.be(effect)
        return process.Result(11 if effect == "refused" else 0, "", "")

    def attribute_of_all(self, name, _deadline):
        return self.private.setdefault(name, {})

    def set_private_attribute(self, name, value, _deadline):
        self.private.setdefault(name, {})["node2"] = value

    def set_attribute(self, name, value, _deadline):
        self.changes.append(f"{name}={value}")

    def moves_guests(self, _deadline):
        return self.is_moving

    def read(self, _deadline):
        raise Unreachable("no CIB")

    def agree(self):
        heard = self.private[exchange.ATTRIBUTE]
        heard["node1"] = heard["node2"].replace(marks.UNSURE, exchange.AGREED)

    def published(self, situation):
        self.changes = []
        self.be(situation, SECOND)
        self.keeper.round()
        return self.changes


@pytest.fixture
def node(tmp_path, monkeypatch):
    made = Node(tmp_path)
    for module in (resource, marks, attributes):
        monkeypatch.setattr(module, "FOLDER", str(tmp_path))
    monkeypatch.setattr(state, "PROC", str(made.proc))
    monkeypatch.setattr(process, "run", made.run)
    return made


def test_only_root_reads_the_file(node):
    node.be("new", FIRST)
    assert (resource.read("web"), resource.secret_of("web")) == (FIRST, "secret")
    assert os.stat(resource.path_of("web")).st_mode & 0o077 == 0


def test_attributes_change_once_and_not_while_guests_move(node):
    in_sync = ["vmha-data-web=current", "vmha-mirror-web=in-sync"]
    assert len(node.published("resync")) == 2
    assert node.published("resync") == []
    node.is_moving = True
    assert node.published("in sync") == []
    node.agree()
    assert node.published("in sync") == []
    assert node.private["vmha-mirrors"] == {"node2": "web:in-sync:0::"}
    node.is_moving = False
    assert node.published("in sync") == in_sync
    node.private.clear()  # Pacemaker has restarted
    assert node.published("in sync") == in_sync
    node.is_moving = True
    assert node.published("outdated") == ["vmha-data-web=stale"]


@pytest.mark.parametrize("answer", ["new", "old", "none"])
def test_a_resync_counts_only_when_its_source_has_agreed(node, answer):
    for turn in ("old", "new"):
        node.published("resync")
        node.published("in sync")
        if turn == answer:
            node.agree()
    node.published("in sync")
    assert ("in-sync" in node.private["vmha-mirrors"]["node2"]) == (answer == "new")

    node.proc.write_text(PROC["cut"].replace("oos:4", "oos:0"))
    with suppress(Refused):
        role.take(node.operation)
    node.keeper.round()
    assert node.commands[0] == ("primary" if answer == "new" else "outdate")


@pytest.mark.parametrize("situation", ["resync", "in sync"])
def test_the_source_agrees_only_when_it_is_in_sync(node, situation):
    node.be(situation, FIRST)
    node.private[exchange.ATTRIBUTE] = {"node2": "web:unsure:7"}
    node.keeper.round()
    sent = node.private[exchange.ATTRIBUTE]["node2"]
    assert ("web:agreed:7" in sent) == (situation == "in sync")


def test_a_damaged_file_changes_no_attribute(node, tmp_path):
    node.published("in sync").clear()
    for name in ("vmha-a.res", "vmha-web.res"):
        (tmp_path / name).write_text("")
    node.keeper.round()
    assert node.changes == []


@pytest.mark.parametrize(
    ("effect", "answer"), [("outdated", "web:done:7"), ("refused", "none")]
)
def test_the_peer_is_answered_only_after_the_copy_is_outdated(node, effect, answer):
    node.private[exchange.ATTRIBUTE] = {"node1": "web:outdate:7"}
    node.effects["outdate"] = effect
    node.published("cut")
    assert node.private[exchange.ATTRIBUTE]["node2"] == answer


@pytest.mark.parametrize("is_new", [True, False])
def test_the_handler_accepts_only_the_answer_to_its_own_request(node, is_new):
    def answers(*_):
        return {
            "node2": f"web:done:{marks.token_of('web', marks.OUTDATE) if is_new else 7}"
        }

    node.be("cut")
    node.attribute_of_all = answers
    deadline, log = node.operation.deadline, node.operation.log
    assert handler.is_excluded(FIRST, node, deadline, log) == is_new
    assert not marks.token_of("web", marks.OUTDATE)


@pytest.mark.parametrize("situation", ["new", "resync", "outdated", "in sync"])
def test_no_start_on_old_data_or_beside_a_primary(node, situation):
    node.be(situation, SECOND)
    with pytest.raises(Refused):
        role.take(node.operation)
    assert node.commands == []


@pytest.mark.parametrize(
    ("situation", "commands"),
    [("resync", []), ("cut", []), ("diskless", []), ("in sync", [ALLOW, FORBID])],
)
def test_no_migration_unless_in_sync_with_a_target_that_follows(
    node, situation, commands
):
    node.be(situation, FIRST)
    with pytest.raises(Refused):
        role.hand_over(node.operation, pytest.fail)
    assert node.commands == commands


@pytest.mark.parametrize(("code", "then"), [(0, ["secondary", FORBID]), (1, [])])
def test_the_source_steps_down_only_after_the_guest_has_left(node, code, then):
    node.be("in sync", FIRST)
    node.effects[ALLOW] = "two primaries"
    assert role.hand_over(node.operation, lambda: Outcome(code, "")).exit_code == code
    assert node.commands == [ALLOW, *then]
    assert not marks.token_of("web", marks.PROMOTE)


def test_a_refused_demotion_is_finished_by_the_keeper(node):
    node.be("two primaries", SECOND)
    node.effects["secondary"] = "refused"
    role.release(node.operation)
    node.commands, node.effects = [], {}
    node.keeper.round()
    assert node.commands == ["secondary", FORBID]


def test_health_is_not_judged_during_and_just_after_frozen_io(node, tmp_path):
    def is_excused(situation):
        node.be(situation, FIRST)
        return inside._stood_still(node.operation, RecordStore(str(tmp_path)))

    node.operation.check_level = 10
    assert is_excused("cut")
    assert not is_excused("outdated")
    marks.put("web", marks.THAWED)
    assert is_excused("outdated")


def test_a_node_that_returns_into_a_split_brain_never_offers_its_copy(
    node, monkeypatch
):
    node.be("cut", SECOND)
    node.proc.write_text(PROC["cut"].replace("DUnknown", "Outdated"))
    node.private[exchange.ATTRIBUTE] = {"node1": "web:ahead:"}
    node.keeper.round()
    assert node.changes == ["vmha-data-web=stale", "vmha-mirror-web=split-brain"]
    drbd.down(SECOND, node.operation.deadline)
    monkeypatch.setattr(marks, "FOLDER", f"{marks.FOLDER}/after-a-boot")
    with pytest.raises(Refused, match="split brain"):
        role.take(node.operation)


def test_a_node_that_only_counted_as_fenced_never_offers_its_copy(node):
    node.private[exchange.ATTRIBUTE] = {"node1": "web:ahead:"}
    node.effects["outdate"] = "outdated"
    node.be("cut", SECOND)
    node.proc.write_text(PROC["cut"].replace("oos:4", "oos:0"))
    node.keeper.round()
    assert node.changes == ["vmha-data-web=stale", "vmha-mirror-web=outdated"]


@pytest.mark.parametrize(("io", "message"), [("s", "none"), ("r", "web:ahead:")])
def test_a_primary_is_ahead_once_it_is_thawed(node, io, message):
    node.be("cut", FIRST)
    node.proc.write_text(PROC["cut"].replace(" s-", f" {io}-"))
    node.keeper.round()
    assert node.private[exchange.ATTRIBUTE]["node2"] == message


def test_no_start_with_a_device_of_another_mirror(node):
    node.be("in sync", FIRST)
    role.require_own(node.operation, ["/dev/drbd0", "/dev/sr0"])
    variables = "<os><nvram type='block'><source dev='/dev/drbd1'/></nvram></os>"
    xml = document.parse(f"<domain type='kvm'><name>a</name>{variables}</domain>", "a")
    with pytest.raises(Refused, match="drbd1 is not of the mirror web"):
        start._require_storage(node.operation, xml)


@pytest.mark.parametrize(
    ("quorum", "in_ccm", "expected", "option", "asked"),
    [
        (1, "false", "member", "enabled true", {"--reboot"}),
        (1, "0", "member", "action off", {"--fence"}),
        (1, "false", "member", "enabled false", set()),
        (0, "false", "member", "enabled true", set()),
        (1, "true", "member", "enabled true", set()),
        (1, "false", "down", "enabled true", set()),
    ],
)
def test_the_handler_asks_only_for_a_fencing_that_is_owed(
    node, monkeypatch, quorum, in_ccm, expected, option, asked
):
    name, value = option.split()
    node.read = lambda _: cib.parse(
        f'<cib have-quorum="{quorum}"><configuration><crm_config><cluster_property_set>'
        f'<nvpair name="stonith-{name}" value="{value}"/></cluster_property_set>'
        f'</crm_config></configuration><status><node_state uname="node2" '
        f'in_ccm="{in_ccm}" expected="{expected}"><lrm/></node_state></status></cib>'
    )
    monkeypatch.setattr(pacemaker, "answer", lambda w, *_: node.commands.append(w[1]))
    node.be("cut")
    assert not handler.is_excluded(
        FIRST, node, node.operation.deadline, node.operation.log
    )
    assert set(node.commands) == asked


def test_a_kept_copy_is_promoted_by_the_handler_and_not_by_force(node, monkeypatch):
    def handler_agrees():
        deadline, log = node.operation.deadline, node.operation.log
        return handler.is_excluded(SECOND, node, deadline, log)

    def kernel(words, _deadline):
        if words[1] == "primary":
            node.commands.append(("--force" in words, handler_agrees()))
        return process.Result(0, "", "")

    node.proc.write_text(PROC["outdated"].replace("ds:Outdated", "ds:Consistent"))
    monkeypatch.setattr(process, "run", kernel)
    drbd.declare_current(SECOND, node.operation.deadline)
    assert node.commands == [(False, True)] * len(SECOND.volumes)
    assert not handler_agrees()
