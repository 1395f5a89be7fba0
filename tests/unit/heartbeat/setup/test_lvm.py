"""Which LUN ``vmha setup --lvm`` takes, and what it refuses before any write."""

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup import lvm, lvm_locking
from vmha.heartbeat.setup.luns import Member
from vmha.heartbeat.setup.machine import Machine
from vmha.heartbeat.setup.site import Site

PATHS = "disk /dev/sda /dev/sda path naa.6\ndisk /dev/sdb /dev/sdb path naa.6\n"
LUN = f"{PATHS}disk /dev/dm-0 /dev/mapper/mpatha map naa.6\ngiven /dev/dm-0\n"
GROUP = "group san uuid /dev/dm-0 vmha-made-by-id-n1\n"
USED = f"{LUN}{GROUP}prepared san\nactive san\n"
CIB = """<cib><configuration><crm_config><cluster_property_set id="set">
<nvpair id="san" name="vmha-storage-san" value="lvm:san"/>
</cluster_property_set></crm_config></configuration></cib>"""
OWN_DLM = """<cib><configuration><resources>
<primitive id="dlm" class="ocf" provider="pacemaker" type="controld"/>
</resources></configuration></cib>"""
WANTED = lvm.Wanted("san", "/dev/mapper/mpatha")


class Servers:
    """Two servers whose LUNs only look alike: n2 never reads what n1 has written."""

    def __init__(self, n1=LUN, n2=LUN, verdict="empty", cib="", wanted=WANTED):
        self.texts, self.verdict, self.scripts = {"n1": n1, "n2": n2}, verdict, []
        machines = tuple(Machine(name, f"id-{name}", cib=cib) for name in self.texts)
        site = Site(machines, ({"n1": "10.0.0.1", "n2": "10.0.0.2"},))
        self.lvm = lvm.SharedLvm(wanted, site, self, "/nonexistent/vmha.yaml")

    def install(self, _machines, packages):
        assert not packages

    def run(self, names, script, _deadline, stdin):
        return {name: self._answer(name, stdin[name] or script) for name in names}

    def _answer(self, node, script):
        self.scripts.append((node, script))
        if "verdict()" in script:
            return f"verdict={self.verdict if node == 'n2' else 'empty'}\nsize=1"
        if "dd if=" in script:
            return str(int(node == "n1"))
        return self.texts[node]

    def steps(self):
        before, after, refusals = self.lvm.planned()
        assert not refusals
        return [*before, *after]

    def ran(self, text):
        return {node for node, script in self.scripts if text in script}


@pytest.mark.parametrize(
    ("servers", "reason"),
    [
        ({"n1": LUN.replace("given /dev/dm-0", "given /dev/sdb")}, "only one path"),
        ({"n1": LUN.replace("given /dev/dm-0", "given /dev/sdb1")}, "not a whole"),
        ({"n2": PATHS.replace("path", "plain")}, "multipath-tools"),
        ({"n2": LUN.replace("naa.6", "naa.7")}, "n2 does not see"),
        ({"verdict": "is in use"}, "on n2 is in use"),
        ({"n1": LUN + GROUP.replace("id-n1", "other")}, "has not made"),
        ({"n2": LUN + GROUP.replace("dm-0", "sdc")}, "another disk"),
        ({"n2": LUN + "fault scans"}, "scan_lvs"),
        ({"cib": OWN_DLM}, "its own dlm"),
        ({"cib": CIB.replace("lvm:san", "rbd:pool")}, "another name"),
        ({"n1": USED, "n2": "", "cib": CIB, "wanted": None}, "n2 does not see"),
    ],
)
def test_a_plan_refuses(servers, reason):
    before, after, (refusal,) = Servers(**servers).lvm.planned()
    assert (before, after, reason in refusal.text) == ([], [], True)


def test_the_lun_is_examined_under_each_nodes_own_name():
    servers = Servers(n2=LUN.replace("mpatha", "mpathc"))
    assert [step.kind for step in servers.steps()] == [lvm.PREPARE, lvm.CREATE]
    assert servers.ran("device=/dev/mapper/mpathc\nverdict") == {"n2"}


def test_only_what_is_missing_is_planned():
    assert [step.kind for step in Servers(USED, USED).steps()] == [lvm.CREATE]
    assert Servers(USED, USED, cib=CIB).steps() == []


def test_an_equal_wwid_is_no_proof():
    servers = Servers()
    with pytest.raises(Refused, match="n2 does not read what n1 has written"):
        servers.lvm.take(servers.steps()[-1])
    assert (servers.ran("dd of="), servers.ran("vgcreate")) == ({"n1"}, set())


def test_a_lun_that_was_taken_after_the_plan_is_not_written():
    servers = Servers()
    step = servers.steps()[-1]
    servers.verdict = "holds data"
    with pytest.raises(Refused, match="holds data"):
        servers.lvm.take(step)
    assert not servers.ran("dd of=")


def test_a_new_member_with_a_copy_of_the_lun_stays_unprepared():
    servers = Servers(USED, LUN + GROUP, cib=CIB, wanted=None)
    (step,) = servers.steps()
    with pytest.raises(Refused, match="or a copy"):
        servers.lvm.take(step)
    assert (servers.ran("--deltag"), servers.ran("touch")) == ({"n1"}, set())


@pytest.mark.parametrize(
    ("line", "links", "protocol"),
    [("", 1, "tcp"), ("", 2, "sctp"), ("protocol sctp", 1, "sctp")],
)
def test_all_members_get_one_transport_that_fits_the_links(line, links, protocol):
    assert lvm_locking.protocol([Member(""), Member(line)], links) == protocol
