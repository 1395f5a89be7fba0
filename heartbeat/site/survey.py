"""Reads the folders of replicas at both sites, and writes this node's notes on them.

Called each minute by vmha-ledger.timer, and by ``vmha site status``. The receiver
answers with ``inventory``. It changes no replica, and nothing in the CIB.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.domainxml.devices import vlans
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.domainxml.needs import INTERFACES
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.network import node as network
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.records import copies, lags, protection, replicas, trials
from vmha.heartbeat.records.lags import Folders, Inventory, Notes, Sighting, Summary
from vmha.heartbeat.records.replicas import Pairing, Replica
from vmha.heartbeat.render import replica as settings
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import arrival, entry, identities, store
from vmha.heartbeat.site.connection import SiteConnection

FOLDER_S = 10.0
PATIENCE_S = 12.0
ALL_S = 45.0
IDENTITIES_S = 3.0
VLANS_S = 3.0
NO_CIB = "<cib><configuration/></cib>"
FUTURE = "its time is in the future: check the clocks of the site that keeps it"


class _Site(NamedTuple):
    """What all replicas of an inventory are checked against; each is read once."""

    networks: Callable[[], set[str]]
    guests: Callable[[], list[identities.Identity]]
    used_ids: Callable[[], set[str]]


def look(cib: Configuration) -> Notes:
    """Do the timer's work: leave this host's list of guests, then ``ask``."""
    with suppress(AgentError):  # ``ask`` names a damaged pairing or folder
        deadline = Deadline(FOLDER_S)
        lists = {
            site: partial(_note_guests, paired, cib, deadline)
            for site, paired in replicas.pairings().items()
        }
        together(lists, deadline)
    return ask(cib)


def _note_guests(paired: Pairing, cib: Configuration, deadline: Deadline) -> None:
    _require_answering(paired, deadline)
    identities.note(cib, paired, deadline)


def ask(cib: Configuration) -> Notes:
    """Return and note what both sites have; what cannot be read now stays as it was."""
    names = {lag.site for lag in lags.of(cib, {})}
    with suppress(AgentError):  # each site's own question names a damaged record
        names.update(replicas.pairings())
    questions: dict[str, Callable[[], Sighting]] = {}
    for site in names:
        hosts = settings.sites(cib).get(site, OtherSite()).hosts
        questions[f"the folder for {site}"] = partial(_here, site, cib)
        questions[f"site {site}"] = partial(_there, site, hosts)
    answers = together(questions, Deadline(ALL_S))
    before = lags.read()

    def sighting(asked: str, last: Sighting) -> Sighting:
        answer = answers[asked]
        if isinstance(answer, Sighting):
            return answer
        is_named = asked.rpartition(" ")[2] in str(answer)
        problem = str(answer) if is_named else f"{asked}: {answer}"
        return last._replace(problem=problem)

    notes = {
        site: Folders(
            sighting(f"the folder for {site}", before.get(site, Folders()).here),
            sighting(f"site {site}", before.get(site, Folders()).there),
        )
        for site in names
    }
    with suppress(OSError):  # the former notes age, and every view says so
        if notes:
            lags.path().parent.mkdir(mode=0o755, exist_ok=True)
            write_atomically(str(lags.path()), lags.FORMAT.text(notes), 0o644)
        else:
            lags.path().unlink()
    return notes


def _here(site: str, cib: Configuration) -> Sighting:
    asked = replicas.aged(0.0)
    stored = inventory(replicas.pairing(site), cib)
    uuids = {**stored.uuids, **_uuids(site, cib)}
    away = ownership.left_to(cib, site)
    return Sighting(stored._replace(uuids=uuids, away=away), asked)


def _uuids(site: str, cib: Configuration) -> dict[str, str]:
    """Return who the guests are that go to a site.

    Where this node lacks a definition, the sending node's failure names the UUID.
    """

    def uuid(guest: str) -> str:
        return declared_uuid(definition_of(guest, cib.parameters(guest) or {}))

    questions = {
        guest: partial(uuid, guest)
        for guest, how in settings.replicated(cib).items()
        if how.site == site and not ownership.is_away(cib, guest)
    }
    answers = together(questions, Deadline(FOLDER_S), at_once=4)
    return {g: answer for g, answer in answers.items() if isinstance(answer, str)}


def _there(site: str, hosts: Sequence[str]) -> Sighting:
    asked = replicas.aged(0.0)  # the time of the answer counts as lag
    with SiteConnection(
        replicas.pairing(site), hosts, patience_s=PATIENCE_S
    ) as connection:
        return Sighting(
            lags.INVENTORY.of(connection.ask("inventory"), f"site {site}"), asked
        )


def inventory(paired: Pairing, cib: Configuration | None = None) -> Inventory:
    """Return what this site's folder has; raises AgentError if it hangs or is gone.

    Without a ``cib`` the site has no resources, like a single server.
    """
    cib = cib or Configuration(etree.fromstring(NO_CIB))
    deadline = Deadline(FOLDER_S)
    _require_answering(paired, deadline)
    stored, unreadable = replicas.read(paired, deadline)
    site = _Site(
        cache(partial(_networks, deadline)),
        cache(lambda: identities.noted(cib, paired, Deadline(IDENTITIES_S))),
        cache(partial(identities.used_ids, cib)),
    )
    notes = vfs.glob(paired.root / lags.FAILURES, "*.json")
    failures = list(filter(None, map(lags.FAILURE.cached, notes)))
    guests = {r.uuid: r.guest for r in stored}
    unsent = dict[str, list[str]]()
    for kept in sorted(vfs.glob(paired.root, f"*/{replicas.UNSENT}*[0-9]")):
        unsent.setdefault(guests.get(kept.parent.name, ""), []).append(str(kept))
    return Inventory(
        {
            guest: _summary(paired, cib, replica, site)
            for guest, replica in replicas.by_guest(stored).items()
        },
        tuple(unreadable),
        {failure.guest: failure.reason for failure in failures},
        {guest: tuple(paths) for guest, paths in unsent.items()},
        {failure.guest: failure.uuid for failure in failures if failure.uuid},
    )


def _require_answering(paired: Pairing, deadline: Deadline) -> None:
    root = str(paired.root)
    probe = [*protection.once(root), copies.FIND, "-H", root, "-maxdepth", "2"]
    probed = copies.ask(root, [*probe, "-false"], deadline)
    if probed.exit_code and not probed.stderr:
        raise Unreachable(f"an earlier look at {root} still hangs: check its mount")


def _summary(
    paired: Pairing, cib: Configuration, replica: Replica, site: _Site
) -> Summary:
    """What a failover would refuse protects nothing, so its own check is called."""
    place = paired.place(replica.uuid)
    how = settings.configured(
        {
            settings.SITE: "any",
            settings.EVERY: str(replica.entry.get("every_s")),
            settings.RPO: str(replica.entry.get("rpo_s")),
        }
    )
    summary = Summary(allowed_s=how.allowed_lag_s) if how else Summary()
    summary = summary._replace(uuid=replica.uuid)
    if replica.is_promoted or not (replica.moment and replica.age):
        return summary
    if not math.isfinite(age_s := replica.age_s()):
        return summary._replace(problem=FUTURE)
    summary = _with_drill(summary._replace(age_s=age_s), place / trials.FILE)
    try:
        for image in replica.images:
            for path in (image.path, *image.deltas):
                os.stat(path)
        planned = _admitted(paired, cib, replica, site)
        if arrival.is_visitor(paired, planned.parameters):
            lacks = _lacks(document.parse(planned.xml, replica.guest), site.networks)
            summary = summary._replace(lacks=tuple(sorted({*lacks})))
    except (AgentError, OSError) as error:
        if (newer := store.load(place)) and newer != replica:  # a commit came between
            return _summary(paired, cib, newer, site)
        why = str(error)
        if isinstance(error, OSError):
            why = f"{error.filename} cannot be read: {error.strerror}"
        return summary._replace(problem=why)
    if replica.merge_error:
        why = f"its last changes cannot be merged: {replica.merge_error}"
        return summary._replace(problem=why)
    return summary


def _admitted(
    paired: Pairing, cib: Configuration, replica: Replica, site: _Site
) -> arrival.Arrival:
    identities.require_recorded(cib, replica)
    mapped = entry.FORMAT.of(replica.entry, replica.guest).networks
    planned = arrival.planned(paired, cib, replica, mapped)
    arrival.reserve(planned, site.guests())
    if replica.guest not in cib.primitives:
        identities.require_free_id(replica.guest, site.used_ids())
    return planned


def _with_drill(summary: Summary, path: Path) -> Summary:
    now_s = time.time()
    with suppress(OSError):
        drills = trials.History(path.read_text("utf-8", "replace"), path).trials
        if last := trials.last(d for d in drills if d.at_s <= now_s + copies.AHEAD_S):
            age_s = max(0.0, now_s - last.at_s)
            return summary._replace(drill=last.outcome, drill_age_s=age_s)
    return summary


def _lacks(local: document.Document, networks: Callable[[], set[str]]) -> Iterator[str]:
    """Yield the networks of a definition that this node lacks."""
    on_demand = {vlan.bridge: vlan for vlan in vlans(local)}
    for card in Definition.of(local).interfaces:
        virtual = card.source("network")
        name = virtual or card.source("bridge") or card.source("dev")
        if name in on_demand:
            if network.obstacles([on_demand[name]], Deadline(VLANS_S)):
                yield name
        elif name and name not in (networks() if virtual else os.listdir(INTERFACES)):
            yield name


def _networks(deadline: Deadline) -> set[str]:
    from vmha.agents.hypervisor.connection import connect
    from vmha.agents.hypervisor.inventory import networks

    return {network.name for network in networks(connect(SYSTEM, deadline), deadline)}
