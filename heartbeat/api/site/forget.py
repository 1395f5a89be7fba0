"""Gives up a guest's replica and ownership at this site, or a whole pairing.

It never changes the other site, and never deletes images on which a guest runs.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import why_unproven
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Pairing, Replica
from vmha.heartbeat.render.replica import replicated
from vmha.heartbeat.site import identities, pairing, store, takeover
from vmha.heartbeat.site.keys import Keys
from vmha.heartbeat.site.owners import Owners


class Forgotten(NamedTuple):
    """The guest's folders, and those of its images that are deleted.

    The images in ``merged`` stay, and are overwritten with the changes that wait.
    """

    paired: Pairing
    folders: tuple[Path, ...] = ()
    deleted: tuple[str, ...] = ()
    merged: tuple[str, ...] = ()


def forget(
    context: Context, guest: str, site: str, consent: Consent
) -> Outcome[Forgotten, None]:
    """Forget a guest; without one, the pairing with ``site``."""
    operation = ForgetGuest(guest, site) if guest else ForgetSite(site)
    return runner.run(operation, context, consent)


class Forgetting(Operation[Forgotten, None]):
    """It needs no journal: what names the rest is removed last."""

    name = "site forget"

    def look_again(self, context: Context, plan: Plan[Forgotten]) -> list[Refusal]:
        """Raise Refused if other images would be deleted now."""
        again = self.plan(context)
        if again.details != plan.details:
            raise Refused("the replica has changed meanwhile: try again")
        return list(again.refusals)


@dataclass
class ForgetGuest(Forgetting):
    """Without a ``site``, the one that shares the guest."""

    guest: str
    site: str

    def plan(self, context: Context) -> Plan[Forgotten]:
        """Find the guest's replica, and its record of ownership."""
        sites = [self.site] if self.site else replicas.pairings()
        for paired in map(replicas.pairing, sites):
            stored, unreadable = replicas.read(paired, context.deadline())
            own = [replica for replica in stored if replica.guest == self.guest]
            owners = Owners(context, paired)
            if own or self.guest in owners.all():
                break
        else:
            raise Refused(f"this site shares no guest {self.guest} with another site")
        for problem in unreadable:
            context.notice(f"warning: {problem}; its folder stays")
        cib = owners.cib()
        details = _forgotten(paired, cib, self.guest, own)
        refusals = list(self._against(owners, paired))
        notes = list(_losses(details))
        if details.deleted and (why := why_unproven(cib, self.guest)):
            refusals.append(Refusal("not-stopped", why))
        if details.deleted:
            try:
                notes += _require_other_copy(paired, cib, self.guest)
            except AgentError as error:
                text = (
                    f"the replica may be the last copy of {self.guest} ({error}): "
                    f"if that site is lost, run vmha site failover {self.guest}"
                )
                refusals.append(Refusal("last-copy", text, "--force"))
        facts = {
            "guest": self.guest,
            "site": paired.site,
            "node": os.uname().nodename,
            "deleted": details.deleted,
            "merged": details.merged,
            "folders": [*map(str, details.folders)],
        }
        question = f"Forget that {self.guest} is replicated with site {paired.site}?"
        loses = " ".join(notes)
        summary = f"{self.guest} will no longer be replicated with site {paired.site}."
        return Plan(
            details, question, None, refusals, facts, loses=loses, summary=summary
        )

    def _against(self, owners: Owners, paired: Pairing) -> Iterator[Refusal]:
        guest = self.guest
        record = owners.get(self.guest)
        how = replicated(owners.cib()).get(guest)
        if why := owners.against_release(guest):
            yield Refusal("owned-elsewhere", why)
        elif how and how.site == paired.site:
            text = f"{guest} is still replicated: set replica: false for it, and apply"
            yield Refusal("replicated", text)
        if record and record.is_claimed:
            text = (
                f"a failover of {guest} is unfinished: run vmha site failover {guest}"
            )
            yield Refusal("claimed-guest", text)
        if record and record.own_lease:
            text = (
                f"site {paired.site} may rely on this site's lease for {guest}: try "
                "again in a minute"
            )
            yield Refusal("leased", text, "--force")
        if record and record.is_ours and not _has_let_go(paired, owners.cib(), guest):
            text = (
                f"site {paired.site} has not confirmed that {guest} belongs here, so "
                "it could run twice"
            )
            yield Refusal("unconfirmed", text, "--force")

    def execute(self, context: Context, plan: Plan[Forgotten]) -> None:
        """Delete the replica, and then the record of ownership."""
        for folder in plan.details.folders:
            store.forget(folder, plan.details.deleted)
        Owners(context, plan.details.paired).release(self.guest)


def _forgotten(
    paired: Pairing, cib: Configuration, guest: str, own: Sequence[Replica]
) -> Forgotten:
    """An image stays while a resource of any name has it."""
    begun = [file.parent for file in vfs.glob(paired.root, f"*/{store.STAGED}")]
    folders = {paired.place(replica.uuid) for replica in own}
    folders.update(folder for folder in begun if store.sender(folder) == guest)
    used = disks_of_others(cib, guest)
    deleted = []
    merged = []
    for replica in (replica for replica in own if not replica.is_promoted):
        for image in replica.images:
            is_inside = Path(image.path).parent == paired.place(replica.uuid)
            whose = used.get(os.path.realpath(image.path))
            if is_inside and not (whose or guest in cib.primitives):
                deleted.append(image.path)
            elif image.deltas and whose:
                raise Refused(
                    f"{image.path} is a disk of {whose} now, and changes of {guest} "
                    f"wait to be written into it: give {whose} a copy of it first"
                )
            elif image.deltas:
                merged.append(image.path)
    return Forgotten(paired, (*sorted(folders),), (*deleted,), (*merged,))


def _losses(details: Forgotten) -> Iterator[str]:
    """Overlays and small files change with each cycle, so their folder is named."""
    where = f"on {os.uname().nodename}"
    if details.deleted:
        yield f"This deletes the replica {where}: {', '.join(details.deleted)}."
    if details.merged:
        yield f"This writes the last changes {where} into {', '.join(details.merged)}."
    if details.deleted or details.merged:
        yield (
            "It also deletes the record, the received definition and firmware files, "
            f"and unfinished transfers in {', '.join(map(str, details.folders))}."
        )


def _require_other_copy(paired: Pairing, cib: Configuration, guest: str) -> list[str]:
    """Raise AgentError unless the owner answers; return what a person must check."""
    theirs = takeover.ask(paired, cib).guests.get(guest)
    if theirs is None:  # as after its own forget, but also after its reinstallation
        return [f"Site {paired.site} has no record of {guest}: check that it is there."]
    if not theirs.is_ours:
        raise Refused(f"site {paired.site} has given it up")
    return []


def _has_let_go(paired: Pairing, cib: Configuration, guest: str) -> bool:
    with suppress(AgentError):
        theirs = takeover.ask(paired, cib).guests.get(guest)
        return theirs is None or not (theirs.is_ours or theirs.is_claimed)
    return False


@dataclass
class ForgetSite(Forgetting):
    """Removes the keys from all nodes."""

    site: str

    def plan(self, context: Context) -> Plan[Forgotten]:
        """Refuse while the sites share a guest."""
        paired = replicas.pairing(self.site)
        refusals = []
        is_mounted = vfs.exists(paired.root / replicas.MARK)
        guests = set()
        if is_mounted:
            guests = {r.guest for r in replicas.read(paired, context.deadline())[0]}
        else:
            text = str(replicas.unmounted(paired))
            refusals.append(Refusal("unmounted", text, "--force"))
        if is_mounted or not paired.is_single:
            owners = Owners(context, paired)
            sent = replicated(owners.cib())
            guests.update(owners.all(), (g for g in sent if sent[g].site == self.site))
        for guest in sorted(guests):
            text = (
                f"{guest} is shared with that site: run vmha site forget {guest} first"
            )
            refusals.append(Refusal("shared", text))
        question = f"Remove the keys for site {self.site} from all nodes?"
        summary = f"The keys for site {self.site} will be removed from all nodes."
        facts = {"site": self.site}
        return Plan(Forgotten(paired), question, None, refusals, facts, summary=summary)

    def execute(self, context: Context, plan: Plan[Forgotten]) -> None:
        """Without the mark, the key is useless also on a node that is off now."""
        paired = plan.details.paired
        if not paired.is_single:
            Owners(context, paired).note_hosts(())
        pairing.everywhere(context, "remove", Keys(paired))
        with store.refusing(paired.root):
            (paired.root / replicas.MARK).unlink(missing_ok=True)
        shutil.rmtree(paired.root / pairing.NODES, ignore_errors=True)
        shutil.rmtree(paired.root / identities.LISTS, ignore_errors=True)
