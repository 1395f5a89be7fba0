"""``vmha sla``: each guest's outages against the target, from this node's ledger."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from vmha.heartbeat.history import sla as accounting
from vmha.heartbeat.history.incident import Outage
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.sla import Account
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


class Availability(NamedTuple):
    """``age_s`` is how long ago this node last got the other nodes' lines.

    ``deletion`` says which part of the period the ledger has deleted, if any.
    """

    days: float
    target: float
    accounts: Sequence[Account]
    outages: Sequence[Outage]
    now_s: float
    age_s: float
    deletion: str = ""

    @property
    def is_met(self) -> bool:
        """Return whether every guest is known to meet the target."""
        return all(account.verdict == accounting.MET for account in self.accounts)

    @property
    def is_stale(self) -> bool:
        """Return whether recent outages may be missing."""
        return self.age_s > accounting.STALE_S

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            "days": self.days,
            "target": self.target,
            "allowed_s": round(self.accounts[0].allowed_s, 3),
            "ledger_age_s": round(self.age_s, 3),
            "is_stale": self.is_stale,
            "is_cut": bool(self.deletion),
            "guests": [
                {
                    "guest": account.guest,
                    "verdict": account.verdict,
                    "period_s": round(account.period_s, 3),
                    "unplanned_s": round(account.unplanned_s, 3),
                    "planned_s": round(account.planned_s, 3),
                    "unknown_s": round(account.unknown_s, 3),
                    "left_s": round(account.left_s, 3),
                    "down_s": {c: round(s, 3) for c, s in account.down_s.items()},
                    "outages": dict(account.outages),
                }
                for account in self.accounts
            ],
            "outages": [outage._asdict() for outage in self.outages],
        }


def sla(context: Context, days: float, target: float, guest: str = "") -> Availability:
    """Return the accounts of all guests, or that of one with its outages."""
    ledger = Ledger()
    now_s = context.now_s()
    book = ledger.read(now_s)
    for error in book.unreadable:
        context.notice(f"warning: outages may be missing: {error}")
    accounts = accounting.accounts(book, now_s, days, target)
    if not accounts:
        raise CannotDo(
            "this node has no ledger of outages yet; vmha-ledger.timer writes it on "
            "every node of a running cluster: systemctl start vmha-ledger.timer"
        )
    outages: list[Outage] = []
    if guest:
        accounts = [_of(guest, accounts)]
        since_s = now_s - days * accounting.DAY_S
        own = book.outages.get(guest, [])
        outages = [o for o in own if o.ended_s is None or o.ended_s > since_s]
    age_s = now_s - ledger.copied_s()
    deletion = accounting.deletion(book, now_s, days)
    return Availability(days, target, accounts, outages, now_s, age_s, deletion)


def _of(guest: str, accounts: Sequence[Account]) -> Account:
    for account in accounts:
        if account.guest == guest:
            return account
    known = ", ".join(account.guest for account in accounts[:10])
    raise CannotDo(f"the ledger has no guest {guest} (guests: {known})", "GUEST")
