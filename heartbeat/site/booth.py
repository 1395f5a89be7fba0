"""A site's lease: a booth ticket, without which the site stops its replicated guests.

When a site is lost, booth gives its lease to the other site. That starts nothing: it is
the proof for a failover. booth cannot hold the guests' own tickets, because it calls no
before-acquire-handler in an election (raft.c, new_election), and would fail over by
itself.
"""

from __future__ import annotations

import math
import re
from pathlib import Path

from vmha.agents.cib import Configuration, is_false, is_true, number, tickets, times
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import answers
from vmha.heartbeat.cluster.ownership import lease_of
from vmha.heartbeat.operation.context import Context

CONFIG = "/etc/booth/vmha.conf"
DAEMON = "/usr/sbin/boothd"
KEY_SWITCH = "enable-authfile"
STOPS_S, FENCES_S = 20, 60  # Pacemaker's defaults
NOTICES_S = 60
_SETTING = re.compile(r'^\s*([\w-]+)\s*=\s*"?([^"#\s]*)', re.MULTILINE)


def _lines() -> list[tuple[str, str]]:
    """Return each key of booth's file with its value; raises Refused."""
    try:
        text = Path(CONFIG).read_text("utf-8", "replace")
    except FileNotFoundError:
        return []
    except OSError as error:
        raise Refused(f"{CONFIG} cannot be read: {error.strerror}") from error
    return _SETTING.findall(text)


def settings(site: str) -> dict[str, str]:
    """Return the settings of a site's lease, none without booth; raises Refused."""
    stanzas: dict[str, dict[str, str]] = {}
    stanza: dict[str, str] = {}
    for key, value in _lines():
        if key == "ticket":
            stanza = stanzas[value] = dict(stanzas.get("__defaults__", {}))
            stanza.pop("acquire-after", None)  # not inherited: config.c, add_ticket
        stanza[key] = value
    return stanzas.get(lease_of(site), {})


def warnings(site: str) -> list[str]:
    """Say what is wrong with booth's file, if this node has one; raises Refused."""
    given = dict(_lines())
    if not given:
        return []
    faults = []
    if not settings(site):
        ticket = f'ticket = "{lease_of(site)}"'
        faults.append(f"this site has no lease, because {CONFIG} lacks {ticket}")
    is_switched_on = given.get(KEY_SWITCH, "").lower() in ("yes", "on", "1")
    if "authfile" in given and not is_switched_on and _has_key_switch():
        faults.append(
            f"this booth ignores its key, so leases can be forged: add {KEY_SWITCH} = "
            f"yes to {CONFIG}, and restart booth"
        )
    return faults


def _has_key_switch() -> bool:
    """Return whether booth has Red Hat's patch; other builds reject that setting."""
    try:
        return KEY_SWITCH.encode() in Path(DAEMON).read_bytes()
    except OSError:
        return False


def acquire_after_s(site: str) -> int:
    """Return how long booth waits after a lease expires; 0 for a manual ticket."""
    given = settings(site)
    is_manual = given.get("mode", "").lower() == "manual"
    return 0 if is_manual else int(times.seconds(given.get("acquire-after")) or 0)


def stops_within_s(cib: Configuration, guest: str) -> int:
    """Return the time until a guest is stopped or its node fenced; 0: unknown."""
    options = cib.options
    meta = cib.meta(guest)
    in_maintenance = [cib.node_attributes(n).get("maintenance") for n in cib.hosts]
    holds = (options.get("maintenance-mode"), meta.get("maintenance"), *in_maintenance)
    fences = options.get("fencing-enabled", options.get("stonith-enabled"))
    if any(map(is_true, holds)) or is_false(fences) or is_false(meta.get("is-managed")):
        return 0
    limit = options.get("fencing-timeout", options.get("stonith-timeout"))
    stop_s = times.timeout_s(cib, guest, "stop") or STOPS_S
    return math.ceil(NOTICES_S + stop_s + (times.seconds(limit) or FENCES_S))


def holds(context: Context, cib: Configuration, site: str) -> bool:
    """Return whether this site has a site's lease.

    A dead boothd leaves its ticket granted. The clock alone does not end a lease.
    """
    state = cib.root.find(f"{tickets.STATES}[@id='{lease_of(site)}']")
    if state is None or not is_true(state.get("granted")):
        return False
    if number(state.get("expires") or "0") < context.now_s():
        try:
            call(context, "list")
        except AgentError:
            return False
    return True


def call(context: Context, verb: str, *sites: str) -> None:
    """Run booth's client for the leases of these sites; raises AgentError."""
    words = ["booth", verb, "-c", CONFIG, *map(lease_of, sites)]
    result = process.run(words, context.deadline(15))
    if result.exit_code:
        raise Refused(f"{' '.join(words)} failed: {answers.reason(result)}")
