"""Makes a shared volume group on a LUN, and prepares each member for all such groups.

Called by ``vmha setup``. Members are prepared before they enter the cluster, which
probes them at once. A new group is made last, because dlm needs proven fencing. No flag
accepts a LUN that is not empty. Equal WWIDs prove nothing: each member must read what
another one has just written. Methods raise Refused and Unreachable.
"""

from __future__ import annotations

import os
import secrets
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import storages
from vmha.agents.cib.storages import LVM, NamedStorage
from vmha.agents.lvm.volumes import ANCHOR
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.storages import with_storage
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import lvm as rules
from vmha.heartbeat.render.cib import constraint_element, resource_element
from vmha.heartbeat.setup import (
    accounts,
    empty_disk,
    fencing,
    luns,
    lvm_locking,
    tiebreak,
)
from vmha.heartbeat.setup.luns import Member
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.steps import PCS_S, Steps
from vmha.heartbeat.text.sizes import size

PREPARE, CREATE = "lvm-locking", "lvm"
LARGEST_BYTES = 2**32 * 16 * 1024  # LVM counts a group's extents in 32 bits
MADE_BY, PROOF = "vmha-made-by-", "vmha-proof-"  # tags of a group

# Behind the first MiB: a LUN still counts as empty if the command is killed meanwhile.
WRITE = "dd of={} bs=4k seek=256 count=1 conv=sync,fsync,nocreat oflag=direct"
READ = "dd if={} bs=4k skip=256 count=1 iflag=direct status=none | grep -ac {} || :"
ADD_LOCKING = "cibadmin --modify --allow-create --scope configuration --xml-pipe"
AWAIT = """\
for _ in $(seq 240); do {} && exit; sleep 1; done
echo '{} does not start there: see vmha status' >&2; exit 1
"""
# Without an answer, vgcreate also declines a device with a signature.
MAKE_GROUP = (
    "vgcreate --shared --locktype dlm --physicalextentsize 16k --metadatasize 16m "
    "--setautoactivation n --addtag {tag} {group} {device} </dev/null"
)
MAKE_ANCHOR = f"""\
set -eu
vgchange --lockstart {{group}}
lvs {{group}}/{ANCHOR} >/dev/null 2>&1 ||
    lvcreate --yes --activate n --zero n --size 1m --name {ANCHOR} {{group}}
"""


class Wanted(NamedTuple):
    """A new storage and its volume group; ``device`` is the LUN on the first node."""

    name: str
    device: str


class SharedLvm:
    """The groups of the cluster and of the file at ``path``, and a ``wanted`` one."""

    def __init__(
        self, wanted: Wanted | None, site: Site, steps: Steps, path: str
    ) -> None:
        self._wanted = wanted
        self._site = site
        self._steps = steps
        self._path = path
        self._first = site.member_names[0]
        self._lun = ""
        self._in_cluster = storages.configured(site.configuration)
        self._known = self._in_cluster
        with suppress(BadClusterFile):  # there may be none; a later step reports others
            self._known = {**reading.read(path).storages, **self._in_cluster}
        groups = {s.place for s in self._known.values() if s.kind == LVM}
        self._groups = sorted(groups | {wanted.name} if wanted else groups)

    def planned(self) -> tuple[list[Step], list[Step], list[Refusal]]:
        """Return the steps before and after all others, or the obstacles."""
        if not self._groups:
            return [], [], []
        members = self._look()
        if given := members[self._first].given:
            self._lun = given.identity
        if reasons := list(self._obstacles(members)):
            return [], [], [Refusal(LVM, reason) for reason in reasons]
        before = []
        if nodes := self._unprepared(members):
            text = f"install and configure dlm and lvmlockd on {listed(nodes)}"
            before.append(Step(PREPARE, tuple(nodes), text))
        wanted = self._wanted
        if wanted is None:
            return before, [], []
        exists = bool(members[self._first].group(wanted.name))
        if exists and wanted.name in self._in_cluster:
            return before, [], []
        text = (
            f"use the LUN {self._lun} ({wanted.device} on {self._first}) as the "
            f"storage {wanted.name}, and set no-quorum-policy=freeze"
        )
        return before, [Step(CREATE, tuple(members), text)], []

    def take(self, step: Step) -> None:
        """Do a step of the plan."""
        if step.kind == PREPARE:
            self._prepare(step.nodes)
        elif self._wanted:
            self._create(self._wanted.name)

    def _obstacles(self, members: Mapping[str, Member]) -> Iterator[str]:
        locking = self._site.configuration.of_agents(("controld", "lvmlockd"))
        if foreign := sorted({*locking} - rules.LOCKING.keys()):
            yield (
                f"the cluster has its own {listed(foreign)}, and a node can run only "
                "one dlm: vmha cannot manage a volume group beside them"
            )
        for node, member in members.items():
            yield from lvm_locking.obstacles(node, member, self._transport(members))
        new = {node: members[node] for node in self._unprepared(members)}
        for group in self._groups:
            for identity in _identities(members, group):
                yield from luns.against_lun(new, identity)
        if self._wanted:
            name, device = self._wanted
            wrong = list(luns.against_given(self._first, members[self._first], device))
            yield from wrong or self._against_group(members, name)

    def _against_group(self, members: Mapping[str, Member], name: str) -> list[str]:
        """Return why the LUN cannot become the group, or is not that group."""
        for other in self._known.values():
            if (other.name == name) != ((other.kind, other.place) == (LVM, name)):
                return [f"storage {other.name} is {other.place}: choose another name"]
        if reasons := list(luns.against_lun(members, self._lun)):
            return reasons
        ours = {MADE_BY + machine.ident for machine in self._site.members}
        for node, member in members.items():
            for disk in member.group(name):
                if self._lun not in member.identities(name):
                    return [f"{node} has a volume group {name} on another disk"]
                if name not in self._known and ours.isdisjoint(disk.tags.split(",")):
                    return [
                        f"the LUN has a volume group {name} that this cluster has not "
                        "made, and another one may use it: name an empty LUN"
                    ]
        if members[self._first].group(name):
            return []
        return list(self._against_contents(members))

    def _against_contents(self, members: Mapping[str, Member]) -> Iterator[str]:
        devices = self._devices(members)
        scripts = {n: f"device={d}{empty_disk.SCRIPT}" for n, d in devices.items()}
        for node, text in self._ask(scripts).items():
            facts = dict(line.partition("=")[::2] for line in text.splitlines())
            if facts.get("verdict") != empty_disk.EMPTY:
                verdict = facts.get("verdict") or "cannot be read"
                yield (
                    f"{devices[node]} on {node} {verdict}: name an empty LUN "
                    "(docs/how-to/san.md says how to empty one)"
                )
            elif node == self._first and int(facts["size"]) > LARGEST_BYTES:
                yield f"the LUN has more than {size(LARGEST_BYTES)}: use smaller ones"

    def _unprepared(self, members: Mapping[str, Member]) -> list[str]:
        return [
            node
            for node, member in members.items()
            if member.words("lacking") or {*self._groups} - {*member.words("prepared")}
        ]

    def _transport(self, members: Mapping[str, Member]) -> str:
        links = len(self._site.rings[self._first])
        return lvm_locking.protocol([*members.values()], links)

    def _prepare(self, nodes: Sequence[str]) -> None:
        members = self._look()
        self._run(nodes, lvm_locking.MASK)
        lacking = {
            node: self._site.machine(node).os.named(names)
            for node in nodes
            if (names := members[node].words("lacking"))
        }
        self._steps.install(self._site.machines, lacking)
        self._run(nodes, lvm_locking.configuring(self._transport(members)))
        for group in self._groups:
            if _identities(members, group):
                self._connect(members, group, nodes)
        self._run(nodes, lvm_locking.recording(self._groups))

    def _connect(
        self, members: Mapping[str, Member], group: str, nodes: Sequence[str]
    ) -> None:
        """Let LVM on these nodes find a group, and not an array's copy of it."""
        for node in nodes:
            for identity in _identities(members, group):
                script = lvm_locking.admitting(members[node].devices(identity))
                self._run([node], script)
        active = [node for node in members if group in members[node].words("active")]
        tag = PROOF + secrets.token_hex(8)
        self._run(active[:1], f"vgchange --addtag {tag} {shlex.quote(group)}")
        try:
            now = self._look()
        finally:
            self._run(active[:1], f"vgchange --deltag {tag} {shlex.quote(group)}")
        uuids = {disk.uuid for member in now.values() for disk in member.group(group)}
        if len(uuids) > 1:
            raise Refused(
                f"there are several volume groups {group}: see vgs on each node"
            )
        for node in nodes:
            disks = now[node].group(group)
            if not disks:
                raise Refused(
                    f"LVM on {node} does not find the volume group {group}: check its "
                    "LUN, and the filters in /etc/lvm/lvm.conf"
                )
            if active and tag not in disks[0].tags:
                raise Refused(_NOT_THE_SAME.format(node, active[0]))

    def _create(self, group: str) -> None:
        members = self._examined(group)
        is_new = not members[self._first].group(group)
        if is_new:
            self._prove_shared(self._devices(members))
        self._start_locking()
        quoted = shlex.quote(group)
        if is_new:
            device = self._devices(self._examined(group))[self._first]
            tag = shlex.quote(MADE_BY + self._site.members[0].ident)
            script = MAKE_GROUP.format(tag=tag, group=quoted, device=device)
            self._run([self._first], script)
        self._run([self._first], MAKE_ANCHOR.format(group=quoted))
        self._connect(self._look(), group, [*members])
        self._enter(NamedStorage(group, LVM, group))
        is_active = f"[ -e /dev/{quoted}/{ANCHOR} ]"
        self._run([self._first], AWAIT.format(is_active, rules.id_of(group)))

    def _examined(self, group: str) -> dict[str, Member]:
        """Look again just before a write."""
        members = self._look()
        if reasons := self._against_group(members, group):
            raise Refused("; ".join(reasons))
        return members

    def _prove_shared(self, devices: Mapping[str, str]) -> None:
        token = secrets.token_hex(16)
        write = WRITE.format(devices[self._first])
        self._run([self._first], f"echo {token} | {write}")
        try:
            counts = self._ask({n: READ.format(d, token) for n, d in devices.items()})
        finally:
            self._run([self._first], f"{write} </dev/zero")
        if blind := [node for node, count in counts.items() if count.strip() != "1"]:
            raise Refused(_NOT_THE_SAME.format(blind[0], self._first))

    def _start_locking(self) -> None:
        """Add what ``vmha apply`` would: the group's own resource cannot start yet."""
        configuration = etree.Element("configuration")
        resources = map(resource_element, rules.locking())
        constraints = map(constraint_element, rules.locking_constraints())
        etree.SubElement(configuration, "resources").extend(resources)
        etree.SubElement(configuration, "constraints").extend(constraints)
        if rules.DLM not in self._site.configuration.primitives:
            text = etree.tostring(configuration, encoding="unicode")
            self._run([self._first], ADD_LOCKING, text)
        answers = "lvmlockctl --info >/dev/null 2>&1"
        self._run([self._first], AWAIT.format(answers, rules.LVMLOCKD))

    def _enter(self, storage: NamedStorage) -> None:
        """Add it to the cluster's file, then to the administrator's copy."""
        text = self._run([self._first], "vmha edit --print")[self._first]
        cib = self._steps.look().configuration
        try:
            if storage.name not in storages.configured(cib):
                text = tiebreak.kept(text, cib)
                self._run([self._first], fencing.APPLY, with_storage(text, storage))
            if os.path.exists(self._path):
                text = reading.read_text(self._path)
                if storage.name not in reading.parse(text, self._path).storages:
                    accounts.save(self._path, with_storage(text, storage))
        except editing.Unfit as error:
            entry = f"{storage.name}: {{lvm: {storage.place}}}"
            raise Refused(f"add {entry} to storages with vmha edit: {error}") from error

    def _devices(self, members: Mapping[str, Member]) -> dict[str, str]:
        """Return each member's device of the wanted LUN, quoted."""
        return {n: shlex.quote(m.devices(self._lun)[0]) for n, m in members.items()}

    def _look(self) -> dict[str, Member]:
        device = shlex.quote(self._wanted.device if self._wanted else "")
        packages = " ".join(self._site.members[0].os.named(lvm_locking.PACKAGES))
        script = f"packages='{packages}' device={device}{luns.SCRIPT}{lvm_locking.LOOK}"
        answers = self._ask(dict.fromkeys(self._site.member_names, script))
        return {node: Member(text) for node, text in answers.items()}

    def _ask(self, scripts: Mapping[str, str]) -> dict[str, str]:
        quiet = {n: f"{{ {s}\n}} </dev/null 2>/dev/null\n" for n, s in scripts.items()}
        return self._steps.run([*scripts], "sh", Deadline(PCS_S), quiet)

    def _run(
        self, nodes: Sequence[str], script: str, stdin: str = ""
    ) -> dict[str, str]:
        inputs = dict.fromkeys(nodes, stdin)
        return self._steps.run(nodes, script, Deadline(PCS_S), inputs)


_NOT_THE_SAME = (
    "{} does not read what {} has written, so it has another LUN or a copy: give all "
    "members the same LUN"
)


def _identities(members: Mapping[str, Member], group: str) -> list[str]:
    """Return the LUNs of a group, preferably as a member that uses it has them."""
    first = sorted(members.values(), key=lambda m: group not in m.words("active"))
    return next(filter(None, (member.identities(group) for member in first)), [])
