"""Which hosts may still run a guest, by the status of Pacemaker 2.1.5 and 3.0."""

import pytest

from vmha.agents import cib
from vmha.agents.cib import stopped
from vmha.agents.cib.stopped import ACTIVE, BUSY, FORGOTTEN, UNCLEAN, UNPROBED
from vmha.heartbeat.cluster import connections

UP = "in_ccm='true' crmd='online' expected='member'"
CONNECTED, OFFLINE = "in_ccm='true' node_fenced='0'", "in_ccm='false'"
DISABLED = (
    "<meta_attributes><nvpair name='target-role' value='Stopped'/></meta_attributes>"
)


def history(resource, *calls):
    """Each call is "operation exit-code", or "operation pending"."""
    ops = ""
    for call, text in enumerate(calls, 1):
        name, code, *more = text.split()
        result = f"call-id='{call}' op-status='0' rc-code='{code}'"
        if code == "pending":
            result = "call-id='-1' op-status='-1' rc-code='193'"
        ops += (
            f"<lrm_rsc_op operation='{name}' interval='0' {result} {' '.join(more)}/>"
        )
    return f"<lrm_resource id='{resource}'>{ops}</lrm_resource>"


def state(name, words, *histories):
    held = f"<lrm><lrm_resources>{''.join(histories)}</lrm_resources></lrm>"
    return (
        f"<node_state uname='{name}' {words}>{held if histories else ''}</node_state>"
    )


ABSENT = history("db", "monitor 7")
STARTED = history("r", "start 0")


def site(b=None, r=None, connection=STARTED, meta="", power="", constraints=""):
    """Members a and b, and the remote host r. By default all have probed db."""
    b = state("b", UP, ABSENT) if b is None else b
    r = state("r", CONNECTED, ABSENT) if r is None else r
    return cib.parse(
        f"""<cib><configuration><nodes><node id='1' uname='a'/><node id='2' uname='b'/>
        <node id='r' uname='r' type='remote'><instance_attributes>
        <nvpair name='vmha-power' value='{power}'/></instance_attributes></node></nodes>
        <resources>
        <primitive id='db' class='ocf' provider='vmha' type='VirtualMachine'/>
        <primitive id='r' class='ocf' provider='pacemaker' type='remote'>{meta}
        </primitive></resources><constraints>{constraints}</constraints></configuration>
        <status>{state("a", UP, ABSENT, connection)}{b}{r}</status></cib>"""
    )


@pytest.mark.parametrize(
    ("words", "histories", "reason"),
    [
        (UP, [ABSENT], None),
        (UP, [history("db", "start 0", "stop 0")], None),
        (UP, [history("db", "monitor 5")], None),
        (UP, [history("db", "monitor 7", "start 0")], ACTIVE),
        (UP, [history("db", "start 1")], ACTIVE),
        (UP, [history("db", "start 0", "stop 1")], ACTIVE),
        (UP, [history("db", "monitor 1")], ACTIVE),
        (UP, [history("db", "monitor 7", "start pending")], BUSY),
        (UP, [history("db", "monitor pending")], UNPROBED),
        (UP, [history("other", "monitor 7")], UNPROBED),
        ("in_ccm='1766000000' crmd='1766000001' expected='member'", [], UNPROBED),
        ("in_ccm='true' crmd='offline'", [], UNPROBED),  # only Corosync has started
        ("in_ccm='false' crmd='offline' expected='member'", [ABSENT], UNCLEAN),
        ("in_ccm='0' crmd='0' expected='member'", [ABSENT], UNCLEAN),
        ("in_ccm='true' crmd='offline' expected='member'", [ABSENT], UNCLEAN),
        ("", [], UNCLEAN),
        ("in_ccm='false' crmd='offline' expected='down'", [], None),  # fenced
        (
            "in_ccm='true' crmd='offline' expected='down'",
            [history("x", "stop 0")],
            None,
        ),
        # It has left while the guest was unmanaged.
        ("in_ccm='0' crmd='0' expected='down'", [history("db", "start 0")], ACTIVE),
    ],
)
def test_a_member(words, histories, reason):
    unproven = stopped.unproven_hosts(site(b=state("b", words, *histories)), "db")
    assert unproven == ({"b": reason} if reason else {})


@pytest.mark.parametrize("host", ["b", "r"])
def test_a_host_that_was_never_seen_is_unclean(host):
    assert stopped.unproven_hosts(site(**{host: ""}), "db") == {host: UNCLEAN}


@pytest.mark.parametrize(("power", "unproven"), [("", {"r": UNCLEAN}), ("asleep", {})])
def test_a_disabled_connection_has_no_state_after_a_restart(power, unproven):
    known = site(r="", connection="", meta=DISABLED, power=power)
    assert stopped.unproven_hosts(known, "db") == unproven


GONE = history("r", "start 1", "stop 0")


@pytest.mark.parametrize(
    ("words", "histories", "more", "reason"),
    [
        (CONNECTED, [history("db", "start 0")], {}, ACTIVE),
        (CONNECTED, [], {}, UNPROBED),
        (CONNECTED, [], {"connection": history("r", "start pending")}, UNPROBED),
        (CONNECTED, [], {"connection": history("r", "migrate_from 0")}, UNPROBED),
        # Its member has died after a reconnection, and no other one connects.
        (CONNECTED, [], {"connection": history("r", "monitor 7")}, FORGOTTEN),
        (OFFLINE, [history("x", "monitor 7")], {"connection": GONE}, FORGOTTEN),
        (
            OFFLINE,
            [history("x", "stop 0"), history("y", "monitor pending")],
            {"connection": GONE},
            FORGOTTEN,
        ),
        (OFFLINE, [history("db", "monitor pending")], {"connection": GONE}, FORGOTTEN),
        # It was lost, not emptied, and the guest's history was refreshed.
        (
            OFFLINE,
            [history("x", "stop 0"), history("y", "start 0")],
            {"connection": GONE},
            FORGOTTEN,
        ),
        # All members have restarted.
        (OFFLINE, [], {"connection": GONE}, FORGOTTEN),
        ("in_ccm='0'", [], {"connection": history("r", "start pending")}, FORGOTTEN),
        (OFFLINE, [], {"connection": "", "meta": DISABLED}, FORGOTTEN),
        (OFFLINE, [], {"connection": GONE, "power": "asleep:1:0"}, FORGOTTEN),
        (OFFLINE, [], {"connection": "", "meta": DISABLED, "power": "asleep:1"}, None),
        (f"{OFFLINE} node_fenced='1766000000'", [], {"connection": GONE}, None),
        # It has left in order, also before the guest was added.
        (OFFLINE, [ABSENT], {"connection": GONE}, None),
        (OFFLINE, [history("x", "start 0", "stop 0")], {"connection": GONE}, None),
        (OFFLINE, [history("x", "monitor 7")], {"meta": DISABLED}, None),
    ],
)
def test_a_remote_host(words, histories, more, reason):
    known = site(r=state("r", words, *histories), **more)
    assert stopped.unproven_hosts(known, "db") == ({"r": reason} if reason else {})
    forgotten = {"r": ["db"]} if reason == FORGOTTEN else {}
    assert stopped.forgotten_hosts(known, ["db"]) == forgotten
    is_asked = words == CONNECTED or reason is not None
    assert ("r" in stopped.hosts_to_ask(known, "db")) == is_asked


EMPTIED = history("x", "start 0", "stop 0")


@pytest.mark.parametrize(
    ("connection", "more", "reason"),
    [
        (STARTED, "", UNPROBED),
        (history("r", "start 0", "monitor 0"), "", UNPROBED),
        (history("r", "migrate_from 0"), "", UNPROBED),
        (history("r", "start 0", "migrate_to pending"), "", UNPROBED),
        (history("r", "start 0", "stop pending"), "", FORGOTTEN),
        (history("r", "start 0", "monitor 1"), "", FORGOTTEN),
        ("", "", FORGOTTEN),  # its member was fenced
        (history("r", "start 0", "stop 0"), "", None),
        (STARTED, "node_fenced='1766000000'", None),
    ],
)
def test_a_zero_of_pacemaker_3_says_nothing_of_a_remote_host(connection, more, reason):
    known = site(r=state("r", f"in_ccm='0' {more}", EMPTIED), connection=connection)
    assert ("r" in connections.online(known)) == (reason == UNPROBED)
    assert ("r" in stopped.hosts_to_ask(known, "db")) == (reason is not None)
    assert stopped.unproven_hosts(known, "db") == ({"r": reason} if reason else {})


@pytest.mark.parametrize(
    ("discovery", "score", "words", "unproven"),
    [
        ("never", "-INFINITY", OFFLINE, {}),
        ("always", "-INFINITY", OFFLINE, {"r": FORGOTTEN}),
        ("never", "100", OFFLINE, {"r": FORGOTTEN}),
        ("never", "100", CONNECTED, {}),
    ],
)
def test_a_host_that_is_gone_is_excused_only_if_it_is_banned_and_never_probed(
    discovery, score, words, unproven
):
    terms = f"rsc='db' node='r' score='{score}' resource-discovery='{discovery}'"
    known = site(r=state("r", words), constraints=f"<rsc_location id='l' {terms}/>")
    assert stopped.unproven_hosts(known, "db") == unproven


@pytest.mark.parametrize(
    ("target", "unproven"),
    [
        (["monitor 7 last-rc-change='10'"], {"r": ACTIVE}),
        (["monitor 7 last-rc-change='30'"], {}),
        (["migrate_from 0 last-rc-change='5'", "stop 0 last-rc-change='6'"], {}),
    ],
)
def test_a_migration_counts_until_its_target_reports(target, unproven):
    sent = history(
        "db", "migrate_to 0 migrate_target='r' last-rc-change='20'", "stop 0"
    )
    known = site(state("b", UP, sent), state("r", CONNECTED, history("db", *target)))
    assert stopped.unproven_hosts(known, "db") == unproven


def test_a_removed_guest_counts_only_where_it_was_last_active():
    known = site(state("b", UP, history("old", "start 0")), state("r", OFFLINE))
    assert stopped.unproven_hosts(known, "old") == {"b": ACTIVE}
