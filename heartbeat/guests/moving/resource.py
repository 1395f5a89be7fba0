"""The configuration and the cluster's file after a guest's switch; raises AgentError.

The resource keeps all but its definition, its storage, and the constraints for these.
"""

from __future__ import annotations

import copy
from collections.abc import Collection
from dataclasses import replace

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.storage_moves import FORMER_PATHS
from vmha.agents.domainxml import document, firmware
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import cluster_file, guards, single, succession
from vmha.heartbeat.apply.cluster_file import NAME
from vmha.heartbeat.apply.difference import differing
from vmha.heartbeat.apply.proposal import applied
from vmha.heartbeat.cluster import digests
from vmha.heartbeat.clusterfile import editing, flow, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import prerequisites
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.meta import unused_id, with_meta
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.records.revisions import Revision, named, naming
from vmha.heartbeat.records.storage_moves import FORMER, FormerPaths, StorageMove
from vmha.heartbeat.render import health
from vmha.heartbeat.render.cib import resource_element
from vmha.heartbeat.render.model import ClusterFile, GuestEntry
from vmha.heartbeat.storage import kinds


class Switch:
    """The change for one move, between the ``old`` and the ``new`` definition.

    It is worked out once for each configuration, so that a paused guest need not wait
    for that. A rehearsal stores nothing, and needs no new definition on the host.
    """

    def __init__(
        self,
        context: Context,
        move: StorageMove,
        old: str,
        new: str,
        is_live: bool,
        is_rehearsal: bool = False,
    ) -> None:
        self._context = context
        self._move = move
        self._old_paths = _paths(old, move.old.config)
        self._new_paths = _paths(new, move.new.config)
        self._is_live = is_live
        self._is_rehearsal = is_rehearsal
        self._known: dict[bytes, tuple[etree._Element, str]] = {}

    def made(self, live: etree._Element) -> etree._Element:
        """Return the CIB in which the guest starts on its new copy."""
        move = self._move
        key = etree.tostring(_section(live))
        if key not in self._known:
            after = self._configured(live)
            digest = ""
            if self._is_live:
                deadline = self._context.deadline()
                digest = digests.for_restart(after, move.guest, move.node, deadline)
            self._known[key] = _section(after), digest
        configuration, digest = self._known[key]
        after = copy.deepcopy(live)
        after.replace(_section(after), copy.deepcopy(configuration))
        if digest:
            digests.accept(after, move.guest, move.node, digest)
        return after

    def disturbance(self, view: ClusterView) -> str:
        """Say what Pacemaker would do to a guest after the switch; else ""."""
        after = self.made(view.document)
        if self._is_rehearsal:
            target = kinds.of_parameters(self._context, self._move.new.volumes)
            after = target.when_ready(after)
        for action in view.forecast.of(after).now.actions:
            is_harmless = action.kind == "reload" or action.is_blocked
            if is_harmless or action.resource not in view.guests:
                continue
            is_own = action.resource == self._move.guest
            if is_own or action not in view.forecast.now.actions:
                reason = f" ({action.reason})" if action.reason else ""
                return (
                    f"Pacemaker would {action.kind} {action.resource}{reason}: vmha "
                    f"status shows whether {self._move.storage} is usable on "
                    f"{self._move.node}"
                )
        return ""

    def _configured(self, live: etree._Element) -> etree._Element:
        move = self._move
        context = self._context
        revision = None
        if context.revisions and named(live):
            revision = context.revisions.get(named(live), live)
        try:
            after = self._by_file(live, revision) if revision else self._alone(live)
        except (BadClusterFile, CannotDo, editing.Unfit) as error:
            raise Refused(f"{NAME} cannot be changed: {error}") from error
        _set_parameters(after, move)
        former = storage_moves.former_paths(Configuration(live).meta(move.guest))
        left = {*former, *self._old_paths, *move.disks.values()} - self._new_paths
        text = FORMER.text(FormerPaths(tuple(sorted(left))))
        return with_meta(after, move.guest, {FORMER_PATHS: text})

    def _mounts(self, live: etree._Element) -> tuple[set[str], set[str]]:
        """Return the file systems that the guest leaves, and those that it gets."""
        cib = Configuration(live)
        old = set(prerequisites.storage(cib, self._old_paths))
        kept = prerequisites.storage(cib, self._new_paths)
        new = prerequisites.storage(cib, self._new_paths - self._old_paths)
        return old.difference(kept), set(new)

    def _alone(self, live: etree._Element) -> etree._Element:
        """Change a guest that no cluster file has."""
        move = self._move
        name = move.guest
        left, new = self._mounts(live)
        after = copy.deepcopy(live)
        constraints = _section(after, "constraints")
        for rule in list(constraints):
            is_own = name in (rule.get("then"), rule.get("rsc"))
            mount = (rule.get("first") or rule.get("with-rsc")) if is_own else None
            if mount in left or rule.get("id") in kinds.rule_ids(name):
                constraints.remove(rule)
            elif mount:
                new.discard(mount)
        kinds.add_rules(after, name, move.new.volumes)
        entry = GuestEntry(name, 0, 0, config=move.new.config, after=(*sorted(new),))
        entry = kinds.entered(entry, move.new.volumes)
        single.bind_to_mounts(after, Configuration(live), entry)
        return after

    def _by_file(self, live: etree._Element, revision: Revision) -> etree._Element:
        """The new revision has no earlier ones: an undo would bring old paths back."""
        context = self._context
        file = reading.parse(revision.text, NAME)
        entry = next((g for g in file.guests if g.name == self._move.guest), None)
        if entry is None:
            return self._alone(live)
        text = self._edited(live, revision.text, entry)
        new_file = reading.parse(text, NAME)
        after = self._applied(live, file, new_file)
        if self._is_rehearsal:
            return after
        revision = succession.rewritten(revision, text, "move")._replace(
            node=context.nodes.own,
            at_s=context.now_s(),
            journal="",
            earlier=(),
            amendments=(),
        )
        return naming(after, cluster_file.spread(context, revision, live))

    def _edited(self, live: etree._Element, text: str, entry: GuestEntry) -> str:
        move = self._move
        left, new = self._mounts(live)
        after = [first for first in entry.after if first not in left]
        after += sorted(new.difference(after))
        config = move.old.config if self._is_rehearsal else move.new.config
        for key, value in {**move.new.volumes, "config": config}.items():
            text = editing.with_value(text, move.guest, key, flow.text(value))
        for key in move.old.volumes.keys() - move.new.volumes.keys():
            text = editing.without_value(text, move.guest, key)
        if after != list(entry.after):
            text = editing.without_value(text, move.guest, "after")
            if after:
                text = editing.with_value(text, move.guest, "after", flow.text(after))
        return text

    def _applied(
        self, live: etree._Element, old: ClusterFile, new: ClusterFile
    ) -> etree._Element:
        deadline = self._context.deadline()
        entry = next(guest for guest in new.guests if guest.name == self._move.guest)
        if kinds.entered(entry, self._move.new.volumes) != entry:
            raise Refused(f"{entry.name} inherits its storage in {NAME}: run vmha edit")
        present = applied(live, old, deadline).cib
        wanted = applied(_with_guards(live, entry), new, deadline)
        if drift := differing(live, present) & differing(live, wanted.cib):
            raise Refused(
                f"the cluster differs from its file in {listed(dict(drift))}: see "
                "vmha diff, then vmha edit or vmha apply"
            )
        if wanted.conflicts:
            raise Refused(f"{wanted.conflicts[0].sentence}: see vmha diff")
        return wanted.cib


def _with_guards(live: etree._Element, entry: GuestEntry) -> etree._Element:
    """Return the CIB with the StorageGuards that a new guest would get there."""
    cib = Configuration(live)
    after = copy.deepcopy(live)
    folders = guards.needed(cib, [entry], completes=True).keys() - health.guarded(cib)
    for guard in health.storage_guards(folders):
        implied = replace(guard, meta={**guard.meta, health.IMPLIED: "true"})
        _section(after, "resources").append(resource_element(implied))
    return after


def missing_helpers(live: etree._Element, move: StorageMove) -> list[etree._Element]:
    """Return the resources that must run before a guest can have the new storage."""
    ruled = copy.deepcopy(live)
    kinds.add_rules(ruled, move.guest, move.new.volumes)
    present = {element.get("id") for element in _section(live, "resources")}
    return [e for e in _section(ruled, "resources") if e.get("id") not in present]


def with_helpers(live: etree._Element, move: StorageMove) -> etree._Element:
    """Return the CIB that has them."""
    after = copy.deepcopy(live)
    _section(after, "resources").extend(missing_helpers(live, move))
    return after


def without_helpers(live: etree._Element, helpers: Collection[str]) -> etree._Element:
    """Return the CIB without those that no other guest has come to need."""
    after = copy.deepcopy(live)
    resources = _section(after, "resources")
    rules = {
        value for rule in _section(after, "constraints") for value in rule.values()
    }
    for element in list(resources):
        if element.get("id") in helpers and element.get("id") not in rules:
            resources.remove(element)
    return after


def _set_parameters(cib: etree._Element, move: StorageMove) -> None:
    """Also those that pcs has set, which the cluster file leaves alone."""
    primitive = Configuration(cib).primitives[move.guest]
    wanted = move.new.parameters
    missing = dict(wanted)
    sets = primitive.findall("instance_attributes[@id]")
    for pairs in sets:
        for pair in pairs.findall("nvpair"):
            name = str(pair.get("name"))
            if name in wanted:
                pair.set("value", wanted[name])
                missing.pop(name, None)
            elif name in move.old.volumes:
                pairs.remove(pair)
    if "config" in missing:
        raise Refused(f"{move.guest} inherits its config: set it in its own resource")
    for name, value in missing.items():
        ident = unused_id(cib, f"{move.guest}-instance_attributes-{name}")
        etree.SubElement(sets[0], "nvpair", id=ident, name=name, value=value)


def _paths(text: str, config: str) -> set[str]:
    """Return all places that a guest needs with this definition."""
    xml = document.parse(text, config)
    paths = {config, firmware.nvram_path(xml), firmware.tpm_path(xml)}
    paths.update(disk.location for disk in Definition.of(xml).disks)
    paths.update(xml.text_at(f"os/{tag}") for tag in ("loader", "kernel", "initrd"))
    for key in ("file", "dev", "dir", "path"):
        paths.update(xml.attributes(".//source", key))
    return paths - {""}


def _section(cib: etree._Element, tag: str = ".") -> etree._Element:
    return next(cib.iterfind(f"configuration/{tag}"))
