"""One site's steps of ``vmha site pair``, also for the nodes that join later.

Each step can be repeated. A node that has the keys says so in the shared folder, with
its host keys: the timers give the keys to the other nodes, and the other site reads
from there which hosts this one has.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.heartbeat.cluster import connections, shares
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import KNOWN_HOSTS, MARK, Pairing
from vmha.heartbeat.site import keys, store
from vmha.heartbeat.site.connection import SiteConnection
from vmha.heartbeat.site.keys import Keys
from vmha.heartbeat.text.record import SAME_VERSION, Record

NODES = "nodes"
STORED_CIB = "/var/lib/pacemaker/cib/cib.xml"
"""A machine with it is no single server, even while Pacemaker is stopped."""
EXAMPLE = "debian", ("node1",)
"""The cluster that Debian starts when it installs Pacemaker, which vmha depends on."""
LEARNS_S = 600.0
TRIES_S = 20.0


class Facts(NamedTuple):
    """What a step says about a site or a node; each step fills a few fields."""

    name: str = ""
    is_single: bool = False
    hosts: tuple[str, ...] = ()
    host_keys: tuple[str, ...] = ()
    key: str = ""
    revision: str = ""
    pairings: tuple[Pairing, ...] = ()
    warnings: tuple[str, ...] = ()


REQUEST = Record("pairing request", Keys, remedy=SAME_VERSION)
FACTS = Record("pairing facts", Facts, remedy=SAME_VERSION)


def step(context: Context, name: str, request: Keys) -> Facts:
    """Take a step here; raises AgentError."""
    with store.refusing(Path(request.paired.folder)):
        return STEPS[name](context, request)


def call(name: str) -> NodeCall[Keys, Facts]:
    """Return a step as a call to any node; raises Refused for an unknown one."""
    if name not in STEPS:
        raise Refused(f"this vmha does not know the step {name}: upgrade this node")

    def handle(context: Context, request: Keys, _: Deadline) -> Facts:
        return step(context, name, request)

    return NodeCall(["node-site", name], REQUEST, FACTS, handle)


def _cib(context: Context) -> Configuration:
    return Configuration(context.cluster.read(context.deadline()))


def _on(
    context: Context, name: str, request: Keys, nodes: Iterable[str]
) -> list[Facts]:
    requests = dict.fromkeys(nodes, request)
    answers = []
    for node, facts in (
        call(name).ask_each(context, requests, context.deadline()).items()
    ):
        if isinstance(facts, AgentError):
            raise Refused(f"{node}: {facts}")
        answers.append(facts)
    return answers


def everywhere(context: Context, name: str, request: Keys) -> list[Facts]:
    """Take a step on all nodes that are online, and last on this one."""
    online = [] if request.paired.is_single else connections.online(_cib(context))
    others = [node for node in online if node != context.nodes.own]
    return [*_on(context, name, request, others), step(context, name, request)]


def _describe(context: Context, request: Keys) -> Facts:
    """Change nothing."""
    own = os.uname().nodename
    try:
        cib = _cib(context)
    except AgentError:
        if os.path.exists(STORED_CIB) or pacemaker.is_remote_host():
            raise
        site = Facts(own.partition(".")[0], True, (own,))
    else:
        hosts = tuple(connections.hosts(cib))
        site = Facts(cib.options.get("cluster-name", ""), False, hosts)
        if (site.name, hosts) == EXAMPLE and not cib.primitives:
            raise Refused(
                f"{own} runs the empty example cluster of Debian's packages: to make "
                "it a single server, run there: systemctl disable --now pacemaker "
                f"corosync && rm {STORED_CIB}"
            )
    keys.check("the name of a site", keys.NAME, [site.name])
    request = Keys(request.paired._replace(is_single=site.is_single))
    nodes = everywhere(context, "look", request)
    return site._replace(
        host_keys=tuple(key for node in nodes for key in node.host_keys),
        pairings=tuple(paired for node in nodes for paired in node.pairings),
    )


def _look(_: Context, request: Keys) -> Facts:
    folder = Path(os.path.realpath(request.paired.folder))
    if not vfs.is_dir(folder if vfs.exists(folder) else folder.parent):
        raise Refused(f"{folder} cannot be a folder for replicas: is it mounted?")
    if (share := _share(request.paired)) and share.locks == shares.LOCAL:
        raise Refused(
            f"{folder} needs locks between the nodes: mount it without nolock and "
            "local_lock"
        )
    pairings = tuple(replicas.pairings().values())
    return Facts(host_keys=keys.own_host_keys(), pairings=pairings)


def _share(paired: Pairing) -> shares.Share | None:
    """Return the network file system on which several nodes lock the replicas."""
    if paired.is_single:
        return None
    mountstats = Path(shares.MOUNTSTATS).read_text(errors="surrogateescape")
    mounts = shares.read(mountstats, needs_flock=True)
    return shares.around(f"{os.path.realpath(paired.folder)}/", mounts)


def _prepare(context: Context, request: Keys) -> Facts:
    """Make the folder, prove that all nodes share it, and return the public key."""
    paired = request.paired
    folder = Path(request.paired.folder)
    if paired.site in replicas.pairings():
        store.require_mounted(paired)
    with ExitStack() as undo:
        if not vfs.exists(folder):
            folder.mkdir()
            undo.callback(folder.rmdir)
            folder.chmod(store.SEARCHABLE)
        with NamedTemporaryFile(dir=folder, prefix=".vmha-") as probe:
            everywhere(context, "see", Keys(paired._replace(folder=probe.name)))
        undo.pop_all()
    warnings = [
        f"QEMU at {paired.own} may not reach the replicas: chmod o+x {above}"
        for above in (folder.resolve(), *folder.resolve().parents)
        if not above.stat().st_mode & stat.S_IXOTH
    ]
    if (share := _share(paired)) and share.locks == shares.UNTIL_BOOT:
        warnings.append(
            f"{share.cause}, which can block replication and a failover to "
            f"{paired.own}: use NFS 4 for {share.directory}"
        )
    return Facts(key=keys.public(paired), warnings=tuple(warnings))


def _see(_: Context, request: Keys) -> Facts:
    probe = Path(request.paired.folder)
    os.listdir(probe.parent.parent)  # NFS forgets that the folder was missing
    if not vfs.exists(probe):
        raise Refused(f"{probe.parent} is not on storage that all nodes share")
    return Facts()


def _spread(context: Context, request: Keys) -> Facts:
    request, root = (
        request._replace(private=keys.private(request.paired)),
        request.paired.root,
    )
    for folder in (root.parent, root, root / NODES):
        durable.make_folders(folder)
    root.chmod(store.SEARCHABLE)
    write_atomically(str(root / MARK), f"{request.revision}\n")
    everywhere(context, "install", request)
    return Facts()


def _install(context: Context, request: Keys) -> Facts:
    paired = request.paired
    store.require_mounted(paired)
    keys.install(request)
    node = os.uname().nodename if paired.is_single else context.nodes.own
    note = Facts(node, host_keys=keys.own_host_keys(), revision=request.revision)
    write_atomically(str(paired.root / NODES / name_for(node)), FACTS.text(note))
    return Facts()


def _remove(_: Context, request: Keys) -> Facts:
    keys.remove(request.paired)
    return Facts()


def _try(context: Context, request: Keys) -> Facts:
    """Return the hosts of the other site that take this site's key."""

    def ask(host: str) -> object:
        with SiteConnection(
            request.paired._replace(hosts=(host,)), patience_s=TRIES_S
        ) as connection:
            return connection.ask("hosts")

    questions = {host: partial(ask, host) for host in request.paired.hosts}
    answers = together(questions, context.deadline())
    failed = {h: str(a) for h, a in answers.items() if isinstance(a, AgentError)}
    reached = tuple(host for host in answers if host not in failed)
    return Facts(hosts=reached, warnings=tuple(failed.values()))


STEPS: dict[str, Callable[[Context, Keys], Facts]] = {
    "describe": _describe,
    "prepare": _prepare,
    "spread": _spread,
    "try": _try,
    "look": _look,
    "see": _see,
    "install": _install,
    "remove": _remove,
}


def _notes(paired: Pairing) -> list[Facts]:
    store.require_mounted(paired)
    files = sorted(vfs.glob(paired.root, f"{NODES}/*"))
    return list(filter(None, map(FACTS.cached, files)))


def hosts(_: Context, paired: Pairing, _body: object) -> object:
    """Answer the other site: the nodes that can receive, and their host keys."""
    notes = _notes(paired)
    host_keys = tuple(key for note in notes for key in note.host_keys)
    return FACTS.as_json(Facts(hosts=tuple(n.name for n in notes), host_keys=host_keys))


def catch_up(context: Context) -> list[str]:
    """Pair the nodes that have joined either site; return what has failed."""
    pairings = replicas.pairings()
    work = {site: partial(_catch_up, context, pairings[site]) for site in pairings}
    errors = together(work, context.deadline(3 * TRIES_S))  # the folder may hang
    return [f"keys for site {site}: {error}" for site, error in errors.items() if error]


def _catch_up(context: Context, paired: Pairing) -> None:
    own = keys.stored(paired)
    notes = _notes(paired)
    if (paired.root / MARK).read_text("latin-1").strip() != own.revision:
        return  # this node has missed a pairing, and gets it from another one
    keys.authorize(replicas.pairings().values())
    try:
        if not paired.is_single:
            done = {note.name for note in notes if note.revision == own.revision}
            _on(context, "install", own, {*connections.online(_cib(context))} - done)
    finally:
        known = paired.keys / KNOWN_HOSTS
        if abs(context.now_s() - known.stat().st_mtime) > LEARNS_S:
            known.touch()
            with suppress(AgentError):  # vmha status reports a dead line
                _learn(own, {note.name for note in notes})


def _learn(own: Keys, own_nodes: set[str]) -> None:
    """Take the other site's word for its new nodes; a known host key vouches for it."""
    paired = own.paired
    with SiteConnection(paired, patience_s=TRIES_S) as connection:
        theirs = FACTS.of(connection.ask("hosts"), f"site {paired.site}")
    is_current = keys.stored(replicas.pairing(paired.site)) == own
    if is_current and {*theirs.host_keys} - {*own.host_keys}:
        names = merged(paired.hosts, theirs.hosts, own_nodes)
        host_keys = merged(own.host_keys, theirs.host_keys)
        keys.save(Keys(paired._replace(hosts=names), host_keys, own.private))


def merged(
    first: Iterable[str], more: Iterable[str], without: Iterable[str] = ()
) -> tuple[str, ...]:
    """Return each name once. Both sites may have a node1: ``without`` are our names."""
    return tuple(dict.fromkeys([*first, *sorted({*more} - {*without})]))
