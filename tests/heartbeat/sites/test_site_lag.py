"""The lag from a real receiver's records to each view, at both sites."""

import fcntl
import hashlib
import json
import shutil
import time
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.patient import RUNS_ON, Patient
from lab.sites_line import TwoSites
from lxml import etree

from vmha.agents.cib import Configuration, parse
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.api import metrics as timer
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.doctor import problems
from vmha.heartbeat.doctor.node import replicas as node
from vmha.heartbeat.doctor.overview import Overview
from vmha.heartbeat.history import metrics, recorder, sla
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.history.alerts.replicas import LOOKS_S, ReplicaWatch
from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import FAILOVER, HOST, Incident, Outage
from vmha.heartbeat.history.report.answer import NO, YES, answer
from vmha.heartbeat.history.report.contents import Contents, Server
from vmha.heartbeat.history.report.page import page
from vmha.heartbeat.records import lags, protection, replicas, trials
from vmha.heartbeat.records.lags import Folders, Inventory, Lag, Sighting, Summary
from vmha.heartbeat.records.replicas import Age, Image, Replica, aged
from vmha.heartbeat.site import connection, identities, survey
from vmha.heartbeat.site.owners import Owners

GUEST, UUID = min(RUNS_ON), "11111111-2222-3333-4444-555555555555"
CARD = "<interface type='bridge'><source bridge='{}'/></interface>"
CARDS = CARD.format("mapped") + CARD.format("forgotten")
NAMES = f"<name>g</name><uuid>{UUID}</uuid>"
DISK = "<disk type='file'><source file='/srv/g'/><target dev='vda'/></disk>"
XML = f"<domain type='kvm'>{NAMES}<devices>{DISK}{CARDS}</devices></domain>".encode()
HOURS = {"every_s": 60, "rpo_s": 7200, "networks": {"mapped": "lo"}}


def north(record=None):
    cluster = Patient()
    cluster.meta(GUEST, "vmha-replica-site", "south")
    cluster.meta(GUEST, "vmha-replica-rpo-s", "7200")
    cluster.meta(GUEST, "vmha-backup-folder", "/srv/backups")
    root = cluster.evidence().cib.root
    return Configuration(ownership.changed(root, {GUEST: Holding(record, True)}))


@pytest.fixture
def sites(tmp_path, monkeypatch):
    both = TwoSites(tmp_path, monkeypatch)
    monkeypatch.setattr(protection, "LOCKS", str(tmp_path))
    monkeypatch.setattr(node, "TIMERS", ())
    both.prelude = (
        "from vmha.heartbeat.records import protection\n"
        f"protection.LOCKS = {str(tmp_path)!r}"
    )
    both.place = both.south.place(UUID)
    return both


@pytest.fixture
def south(sites, monkeypatch):
    """Only the second site is left."""
    cut(monkeypatch)
    shutil.rmtree(sites.north.keys)
    return sites


def cut(monkeypatch):
    monkeypatch.setattr(connection, "words", lambda *_: ["/bin/false"])


def arrive(place, age_s=180.0, **changes):
    checksum, image = hashlib.sha256(XML).hexdigest(), place / "vda.qcow2"
    (place / replicas.FILES).mkdir(parents=True, exist_ok=True)
    (place / replicas.FILES / checksum).write_bytes(XML)
    image.touch()
    images, files = (Image("vda", str(image), "qcow2", 1),), {"domain.xml": checksum}
    replica = Replica(UUID, GUEST, images, "m", aged(age_s), 1, files, HOURS)
    replicas.FORMAT.save(place / replicas.RECORD, replica._replace(**changes))


def drill(place, outcome):
    trials.add(
        place, trials.Trial(GUEST, "m", time.time() - 6 * 86400, "s", outcome, "")
    )


def test_both_sites_know_lag_drill_and_cause_also_without_the_line(sites, monkeypatch):
    arrive(sites.place, 8000.0)
    drill(sites.place, trials.PASSED)
    lags.note_failure(sites.north, GUEST, "the folder is full")
    cib = north()
    timer._lags(parse(etree.tostring(cib.root, encoding="unicode")), is_kept=True)
    there = lags.of(cib, lags.read())[1]
    empty = parse(survey.NO_CIB)  # south has no resource of the guest
    here = lags.of(empty, survey.look(empty))[0]
    assert (here.place, there.place) == ("here, from north", "at south")
    for lag in (here, there):
        assert (lag.state, lag.lacks) == (lags.LATE, ("forgotten",))
        assert "the folder is full" in lag.why
        assert lag.drilled == "booted in a drill 6 days ago"
    cut(monkeypatch)
    arrive(sites.place)
    here = lags.of(empty, survey.look(empty))[0]
    there = lags.of(cib, survey.look(cib))[1]
    assert (here.state, there.state) == (lags.CURRENT, lags.LATE)
    lags.note_failure(sites.north, GUEST, "")
    assert survey.inventory(sites.north).failures == {}


def other_disk(place):
    return (Image("vdb", str(place / "vda.qcow2"), "qcow2", 1),)


def with_tpm(place):
    """Return files with a TPM state, although the definition has no TPM."""
    files = replicas.FORMAT.load(place / replicas.RECORD).files
    return {**files, "tpm/tpm2/tpm2-00.permall": files["domain.xml"]}


FUTURE = Age(0.0, time.time() + 86400, "another boot", 0.0)


@pytest.mark.parametrize(
    ("fault", "states"),
    [
        (lambda _: None, [lags.CURRENT]),
        (lambda place: arrive(place, 8000.0), [lags.LATE]),
        (lambda place: arrive(place, age=FUTURE), [lags.UNKNOWN]),
        (lambda place: arrive(place, images=other_disk(place)), [lags.UNKNOWN]),
        (lambda place: arrive(place, files=with_tpm(place)), [lags.UNKNOWN]),
        (lambda place: arrive(place, entry={"cpu": "two"}), [lags.UNKNOWN]),
        (lambda place: drill(place, trials.FAILED), [lags.UNBOOTABLE]),
        (lambda place: (place / "vda.qcow2").unlink(), [lags.UNKNOWN]),
        (lambda place: shutil.rmtree(place / replicas.FILES), [lags.UNKNOWN]),
        (lambda place: (place.parent / replicas.MARK).unlink(), [lags.UNKNOWN]),
        (lambda place: (place / replicas.RECORD).write_text("{"), [lags.UNKNOWN]),
        (lambda place: arrive(place, moment=""), [lags.MISSING]),
        (lambda place: arrive(place, is_promoted=True), [lags.MISSING]),
        (shutil.rmtree, [lags.MISSING]),
    ],
)
def test_the_second_site_judges_its_replicas_alone(south, fault, states):
    context = FakeContext()
    Owners(context, south.south).admit(GUEST, 1)
    arrive(south.place)
    code, out, _ = context.vmha("site")
    assert (code, "behind (RPO 2 h)" in out) == (0, True)
    fault(south.place)
    code, out, _ = context.vmha("site", "status", "--json")
    assert [lag["state"] for lag in json.loads(out)["replicas"]] == states
    assert code == (states != [lags.CURRENT])


def test_a_single_server_asks_its_own_libvirt_for_a_clash(south, monkeypatch):
    arrive(south.place)
    for script, is_clash in (
        (f"echo {UUID} other", True),
        ("false", True),  # the last answer holds
        ("true", False),
    ):
        monkeypatch.setattr(identities, "listing", lambda script=script: script)
        problem = survey.inventory(south.south).replicas[GUEST].problem
        assert ("libvirt's guest other" in problem) == is_clash


def test_the_replicas_are_shown_while_pacemaker_is_down(south):
    def read(_):
        raise Unreachable("Pacemaker does not answer")

    clustered = south.south._replace(is_single=False)
    replicas.PAIRING.save(clustered.keys / replicas.SITE, clustered)
    arrive(south.place)
    context = FakeContext(SimpleNamespace(read=read))
    code, out, _ = context.vmha("site", "status", GUEST)
    assert (code, "behind" in out, "Pacemaker" in out) == (1, True, True)
    assert context.vmha("site", "status", "stranger")[0] == 2


def test_no_second_reader_joins_one_that_hangs(south, monkeypatch):
    monkeypatch.setattr(survey, "FOLDER_S", 0.2)
    with open(protection.once(str(south.south.root))[-1], "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with pytest.raises(Unreachable):
            survey.inventory(south.south)


def test_a_node_tells_check_of_a_missing_key_or_pairing(sites):
    (sites.north.keys / replicas.KNOWN_HOSTS).touch()
    (fault,) = node.tell(north(), Deadline(60))["faults"]
    assert str(sites.north.keys / replicas.KEY) in fault
    shutil.rmtree(sites.north.keys)
    (fault,) = node.tell(north(), Deadline(60))["faults"]
    assert "not paired" in fault


@pytest.mark.parametrize(
    ("now", "state", "lag_s"),
    [
        (Age(0, 1030, "a", 130), lags.CURRENT, 90),
        (Age(0, 5, "a", 130), lags.CURRENT, 90),  # the clock was set back
        (Age(0, 5, "b", 1), lags.UNKNOWN, None),  # and the node has booted
        (Age(0, 2000, "a", 1100), lags.UNKNOWN, 1060),  # the timer is dead
        (Age(0, 9000, "a", 8100), lags.LATE, 8060),
    ],
)
def test_a_note_only_ever_gets_older(now, state, lag_s):
    there = Sighting(Inventory({GUEST: Summary(60.0)}), Age(0, 1000, "a", 100))
    (lag,) = lags.of(north(), {"south": Folders(there=there)}, now)
    assert (lag.state, lag.lag_s) == (state, lag_s)


def test_a_lag_is_never_rounded_down():
    shown = [Lag("g", "s", False, "", s).behind for s in (0.2, 89.5, 181, 7201, 172801)]
    lengths = [text.partition(" behind")[0] for text in shown]
    assert lengths == ["1 s", "1.5 min", "3.1 min", "2.1 h", "2.1 days"]


def test_no_note_is_unknown_and_two_owners_are_a_dispute():
    assert [lag.state for lag in lags.of(north(), {})] == [lags.UNKNOWN]
    cib = north(Ownership("north", 2, "south", is_contested=True))
    assert [lag.state for lag in lags.of(cib, {})] == [lags.CONTESTED]


@pytest.mark.parametrize("state", lags.STATES)
def test_all_views_agree(state, sites):
    assert sites.north.keys.exists()  # without a pairing the alerts do not look
    lag, is_well = Lag(GUEST, "south", False, state, 420.0), state == lags.CURRENT
    overview = Overview("n1", "", True, (), (), (), (), None, (), replicas=(lag,))
    codes = [problem.code for problem in problems.of(overview)]
    assert (overview.is_well, codes) == (is_well, [f"replica-{state}"] * (not is_well))
    servers = (Server("n1", "online", (GUEST, "other")),)
    contents = Contents(1000.0, "north", True, servers, tolerates=1, replicas=(lag,))
    assert (answer(contents, []).word == YES) == is_well
    assert (answer(contents, []).word == NO) == (state == lags.UNOWNED)
    assert all(map(page(contents).count, (">7 min<", "No replica")))
    text = metrics.text(metrics.Facts(1000.0, "running", Book(), replicas=(lag,)))
    assert f'state="current"}} {is_well:d}' in text
    assert 'peer="south"} 580\n' in text

    now = State(dc="n1", has_quorum=True, replicas=(lag,))
    watch = ReplicaWatch("n1", lambda: now)
    first, second, third = (watch.new(LOOKS_S * turn) for turn in range(3))
    assert (first, len(second), third) == ([], not is_well, [])
    for event in second:
        message = compose([Report(1, 1, event)], now)
        assert message.is_urgent == (state in (lags.CONTESTED, lags.UNOWNED))
        assert "7 min" in message.text
        assert "Nothing to do" not in message.text
        now = now._replace(replicas=(lag._replace(state=lags.CURRENT),))
        (end,) = watch.new(LOOKS_S * 3) + watch.new(LOOKS_S * 4)
        assert "current again" in compose([Report(2, 1, end)], now).subject


def test_a_guest_at_the_other_site_owes_no_backup_and_no_uptime_here():
    home, away = north(), north(Ownership("south", 2, "south"))
    assert [len(protection.of(cib, {})) for cib in (home, away)] == [1, 0]
    before, after = recorder.see(home, "n1"), recorder.see(away, "n1")
    assert (before.away, after.away) == ({}, {GUEST: "south"})
    assert before.digest != after.digest
    lost = Incident(90.0, FAILOVER, "n1", "", (), (Outage(GUEST, 90.0, 905.0, HOST),))
    book = Book((lost,), ((0.0, 1000.0),), {GUEST: ((0.0, 100.0), (900.0, 1000.0))})
    assert [account.unplanned_s for account in sla.accounts(book, 1000.0)] == [15]


def test_data_that_was_never_sent_is_named_and_is_no_fault(south):
    arrive(south.place, files={})
    (south.place / replicas.CONFIG).write_bytes(XML)
    (south.place / "unsent-2").mkdir()
    code, out, _ = FakeContext().vmha("site", "status", "--json")
    (lag,) = json.loads(out)["replicas"]
    assert (code, lag["unsent"]) == (0, [str(south.place / "unsent-2")])
