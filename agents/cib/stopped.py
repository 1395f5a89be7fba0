"""Whether a guest is proven stopped at this site, by a CIB's status section. Pure.

Asked before a start, a hand-over, a restore, a removal and a guest's fencing. A host
may run anything until it was probed, fenced, confirmed off, or has left in order.
"Offline" alone proves nothing: when all members restart, Pacemaker forgets a remote
host that runs on, and gives up fencing it after one failure (docs/decisions/0059).

Source: lib/pengine/unpack.c and daemons/controld/controld_remote_ra.c of Pacemaker
2.1.5 and 3.0.0. A host's history is erased when it is fenced, and when it connects.
"""

from __future__ import annotations

from functools import cached_property

from vmha.agents.cib import Configuration, is_false, membership, number
from vmha.agents.cib.constraints import (
    ABSENT,
    NO_AGENT,
    guestless,
    last_result,
    locations,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.agents.cib.constraints import Location

ACTIVE = "Pacemaker has not stopped it there"
BUSY = "an operation of it has not ended there"
UNPROBED = "Pacemaker has not probed it there yet"
UNCLEAN = "that host is lost and not proven off"
FORGOTTEN = "that remote host is offline, but neither fenced nor confirmed off"
"""Unlike UNCLEAN, this does not keep Pacemaker from starting the guest elsewhere."""
GONE = (UNCLEAN, FORGOTTEN)
"""No probe or stop ends these, only the REMEDY."""
REMEDY = "bring it back, or run vmha unblock"

HELD_BACK = "unproven remote host:"
"""Begins the exit reason of a start that was refused because of a FORGOTTEN host."""
_PENDING = ("-1", "0")  # op-status and interval


def unproven_hosts(cib: Configuration, guest: str) -> dict[str, str]:
    """Return the hosts that may run a guest, each with one of the reasons above.

    The guest is proven stopped if there are none. A CIB without quorum may be outdated:
    the other members are then UNCLEAN.
    """
    return _Site(cib).unproven_hosts(guest)


def why_unproven(cib: Configuration, guest: str) -> str:
    """Say where a guest may still run, and what to do; "" if it is proven stopped."""
    unproven = unproven_hosts(cib, guest)
    if not unproven:
        return ""
    host = next(iter(unproven))
    text = f"{guest} may still run on {host}: {unproven[host]}"
    if unproven[host] in GONE:
        return f"{text}; {REMEDY}"
    return text


def forgotten_hosts(cib: Configuration, guests: Iterable[str]) -> dict[str, list[str]]:
    """Return each FORGOTTEN host with those of the guests that it may run."""
    site = _Site(cib)
    if not site.unaccounted:
        return {}
    forgotten: dict[str, list[str]] = {}
    for guest in guests:
        for host in site.unaccounted:
            if site.reason(guest, host) == FORGOTTEN:
                forgotten.setdefault(host, []).append(guest)
    return dict(sorted(forgotten.items()))


def hosts_to_ask(cib: Configuration, guest: str) -> list[str]:
    """Return ``membership.online`` without offline hosts that cannot run the guest."""
    site = _Site(cib)
    attached = membership.attached(cib)
    return [
        host
        for host in membership.online(cib)
        if host not in cib.remote_hosts or host in attached or site.reason(guest, host)
    ]


class _Site:
    """One CIB, with what is the same for all guests worked out at most once."""

    def __init__(self, cib: Configuration) -> None:
        self.cib = cib
        self.states = membership.states(cib)

    def unproven_hosts(self, guest: str) -> dict[str, str]:
        reasons = {host: self.reason(guest, host) for host in self.cib.hosts}
        return {host: reason for host, reason in reasons.items() if reason}

    def reason(self, guest: str, host: str) -> str:
        """Return why a host may run a guest, "" if it cannot."""
        state = self.states.get(host)
        if membership.is_fenced(state):
            return ""
        if state is not None and (reason := self._by_history(guest, host)):
            return reason
        reason = self._by_membership(guest, host)
        return "" if reason and self._is_excused(guest, host, reason) else reason

    def _by_history(self, guest: str, host: str) -> str:
        own = self.states[host].findall(f"lrm/*/*[@id='{guest}']/lrm_rsc_op")
        pending = {
            op.get("operation")
            for op in own
            if (op.get("op-status"), op.get("interval")) == _PENDING
        }
        if pending - {"monitor"}:
            return BUSY
        if last_result(self.cib, guest, host) not in (None, NO_AGENT, *ABSENT):
            return ACTIVE
        if pending:  # a probe; if its host has gone, ``_by_membership`` says more
            return self._by_membership(guest, host) or UNPROBED
        if not own or any(op.get("operation") == "migrate_from" for op in own):
            return ""
        # A migration has arrived, and the target has not reported it yet.
        looked_s = max(number(op.get("last-rc-change", "")) for op in own)
        return ACTIVE if self._sent_s.get((guest, host), 0) > looked_s else ""

    def _by_membership(self, guest: str, host: str) -> str:
        """Judge a host whose history does not show the guest as active."""
        cib = self.cib
        state = self.states.get(host)
        if state is None:  # also a disabled connection, after all members restarted
            is_asleep = host in cib.remote_hosts and membership.has_left(cib, host)
            return "" if is_asleep else UNCLEAN
        if host in cib.members and membership.is_lost(state):
            return UNCLEAN
        if last_result(cib, guest, host) is not None:
            return ""
        if host in cib.members:
            if membership.is_down(state):
                return ""
        elif host not in self._connected:
            return FORGOTTEN if host in self.unaccounted else ""
        return "" if is_false(cib.options.get("enable-startup-probes")) else UNPROBED

    def _is_excused(self, guest: str, host: str, reason: str) -> bool:
        """Return whether the configuration rules out both a start and a probe there.

        A host that may run the guest but is never probed counts only when it is gone.
        """
        if guest not in self.cib.primitives or host in self._guestless:
            return True
        return any(
            place.node == host
            and place.constraint in self._closing
            and (place.is_ban or reason == UNPROBED)
            for place in self._locations.get(guest, ())
        )

    @cached_property
    def unaccounted(self) -> list[str]:
        """The remote hosts that are neither connected nor fenced, and have not left."""
        return [
            host
            for host in self.cib.remote_hosts
            if host not in self._connected
            and not membership.is_fenced(self.states.get(host))
            and not membership.has_left(self.cib, host)
        ]

    @cached_property
    def _connected(self) -> set[str]:
        return membership.connected(self.cib)

    @cached_property
    def _sent_s(self) -> dict[tuple[str, str], int]:
        """When each guest was last migrated to each target."""
        sent: dict[tuple[str, str], int] = {}
        for history in self.cib.root.iterfind("status/node_state/lrm/*/lrm_resource"):
            for op in history:
                if op.get("operation") == "migrate_to":
                    key = history.get("id"), op.get("migrate_target")
                    at_s = number(op.get("last-rc-change", ""))
                    sent[key] = max(sent.get(key, 0), at_s)
        return sent

    @cached_property
    def _guestless(self) -> set[str]:
        return guestless(self.cib)

    @cached_property
    def _locations(self) -> dict[str, list[Location]]:
        """Pacemaker also probes the hosts that an opt-in cluster does not allow."""
        return locations(self.cib, ignores_opt_in=True)

    @cached_property
    def _closing(self) -> set[str]:
        """The constraints that rule out probes; "" stands for exclusive discovery."""
        never = "configuration/constraints/*[@resource-discovery='never']"
        return {"", *(location.get("id") for location in self.cib.root.iterfind(never))}
