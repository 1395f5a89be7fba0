"""Makes the page. The one module that needs Jinja2, which escapes every text.

Names and sentences come from the cluster: a guest may be called ``<script>``. The page
has no script, and its policy forbids any.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Any

from vmha.agents.protocol.errors import NotInstalled
from vmha.agents.protocol.version import VERSION
from vmha.heartbeat.history import sla
from vmha.heartbeat.history.incident import DRILL, FAILOVER, Incident, Outage
from vmha.heartbeat.history.proofs import proven
from vmha.heartbeat.history.report import picture
from vmha.heartbeat.history.report.answer import answer
from vmha.heartbeat.history.report.contents import Contents
from vmha.heartbeat.history.sla import Account
from vmha.heartbeat.text.durations import at_most, duration
from vmha.heartbeat.text.sizes import MIB, size
from vmha.heartbeat.text.times import moment

TEMPLATE = "page.html"
NODES = (FAILOVER, DRILL)  # worth a line even if no guest was down
MOST_GUESTS = 24  # named on a server
MOST_ROWS = 20


def page(now: Contents) -> str:
    """Return the report as HTML; raises NotInstalled without Jinja2."""
    try:
        import jinja2
    except ImportError as missing:
        raise NotInstalled(
            "the report needs Jinja2: install the package python3-jinja2"
        ) from missing
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(os.path.dirname(__file__)),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters.update(duration=duration, moment=moment, lasted=Outage.lasted_s)
    environment.filters["at_most"] = at_most
    environment.filters["memory"] = lambda size_mib: size(size_mib * MIB)
    text: str = environment.get_template(TEMPLATE).render(_shown(now))
    return text


def _shown(now: Contents) -> dict[str, Any]:
    """Return what the template names."""
    since_s = now.now_s - now.days * sla.DAY_S
    accounts = sla.accounts(now.found, now.now_s, now.days, now.target)
    lately = [one for one in now.found.incidents if one.at_s >= since_s]
    failover = _last(now.found.incidents, FAILOVER) or _last(lately, DRILL)
    return {
        "now": now,
        "version": VERSION,
        "answer": answer(now, accounts),
        "most_guests": MOST_GUESTS,
        "capacity": _capacity(now),
        "accounts": _interrupted(accounts)[:MOST_ROWS],
        "quiet": len(accounts) - len(_interrupted(accounts)[:MOST_ROWS]),
        "allowed_s": sla.allowed_s(now.target, now.days),
        "percent": picture.percent,
        "began_s": _began_s(now),
        "since_s": since_s,
        "lanes": picture.lanes(lately, since_s, now.now_s),
        "ticks": picture.ticks(since_s, now.now_s),
        "incidents": [o for o in reversed(lately) if o.outages or o.kind in NODES],
        "most_rows": MOST_ROWS,
        "failover": failover,
        "parts": picture.parts(failover) if failover else (),
        "proofs": proven(now.found.incidents),
        **_backups(now),
        "replicas": sorted(now.replicas, key=lambda r: (r.is_current, -(r.lag_s or 0))),
    }


def _backups(now: Contents) -> dict[str, Any]:
    """Return the guests with the oldest backups first, and those without any."""
    rows = sorted(now.protected, key=lambda one: (one.newest.at_s, one.guest))
    protected = {one.guest for one in now.protected}
    running = [guest for server in now.servers for guest in server.guests]
    return {
        "backups": rows[:MOST_ROWS],
        "recent": len(rows[MOST_ROWS:]),
        "bare": [guest for guest in running if guest not in protected],
    }


def _began_s(now: Contents) -> float:
    """Return since when the ledger has all lines."""
    spans = [span for spans in now.found.guests.values() for span in spans]
    first_s = min((began_s for began_s, _ in spans), default=now.now_s)
    return max(first_s, min(now.found.missing_s, now.now_s))


def _last(incidents: Iterable[Incident], kind: str) -> Incident | None:
    found = [one for one in incidents if one.kind == kind]
    return found[-1] if found else None


def _interrupted(accounts: Iterable[Account]) -> list[Account]:
    """Return the accounts that have anything to show, the worst first."""
    found = [one for one in accounts if one.unknown_s or any(one.down_s.values())]
    return sorted(found, key=lambda one: (one.left_s, -one.unknown_s, one.guest))


def _capacity(now: Contents) -> dict[str, float] | None:
    """Return memory in MiB: used, and left without the largest server.

    None if there is no second server, or one has no known capacity.
    """
    sizes = [one.memory_mib for one in now.servers if one.state == "online"]
    known = [size for size in sizes if size is not None]
    if len(known) < max(2, len(sizes)):
        return None
    used = sum(one.used_mib for one in now.servers)
    return {"used": used, "left": sum(known) - max(known)}
