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
from vmha.heartbeat.cluster import answers, ownership
from vmha.heartbeat.operation.context import Context

CONFIG = "/etc/booth/vmha.conf"
PREFIX = ownership.LEASE
STOPS_S, FENCES_S = 20, 60  # Pacemaker's defaults
NOTICES_S = 60
_SETTING = re.compile(r'^\s*([\w-]+)\s*=\s*"?([^"#\s]*)', re.MULTILINE)


def settings(site: str) -> dict[str, str]:
    """Return the settings of a site's lease, none without booth; raises Refused."""
    try:
        text = Path(CONFIG).read_text("utf-8", "replace")
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise Refused(f"{CONFIG} cannot be read: {error.strerror}") from error
    stanzas: dict[str, dict[str, str]] = {}
    stanza: dict[str, str] = {}
    for key, value in _SETTING.findall(text):
        if key == "ticket":
            stanza = stanzas[value] = dict(stanzas.get("__defaults__", {}))
            stanza.pop("acquire-after", None)  # not inherited: config.c, add_ticket
        stanza[key] = value
    return stanzas.get(PREFIX + site, {})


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
    state = cib.root.find(f"{tickets.STATES}[@id='{PREFIX}{site}']")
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
    words = ["booth", verb, "-c", CONFIG, *(PREFIX + site for site in sites)]
    result = process.run(words, context.deadline(15))
    if result.exit_code:
        raise Refused(f"{' '.join(words)} failed: {answers.reason(result)}")
