"""Which losses leave the cluster quorate, by its corosync.conf.

Pure. Called by the forecast, which tells Pacemaker's scheduler the result, and by the
facts of a node. Source: votequorum(5), corosync-qdevice(8).
"""

from __future__ import annotations

import re
from typing import NamedTuple

from vmha.heartbeat.corosync import reading
from vmha.heartbeat.corosync.reading import Section

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from vmha.heartbeat.render.model import ClusterFile

ON = "1"
# Each switches a quorum device off, and can only leave more nodes in quorum.
HELPERS = {
    "auto_tie_breaker": "half of the nodes may keep quorum",
    "last_man_standing": "after each loss fewer votes are needed",
    "allow_downscale": "nodes that leave in order no longer count",
}
WITHOUT_DEVICE = ("auto_tie_breaker", "last_man_standing")
_NUMBERED = re.compile(r"nodelist\.node\.(\d+)\.(\w+)")


class Quorum(NamedTuple):
    """What decides over quorum; settings that are not modelled, as sentences.

    ``last_man``: the arbiter uses the algorithm lms. With ``gains`` more losses may
    leave quorum than are modelled, with ``costs`` fewer. ``unvoted`` are the nodes that
    lack the arbiter's vote now: it is then expected, but not counted.
    """

    two_node: bool = False
    qdevice: bool = False
    last_man: bool = False
    costs: tuple[str, ...] = ()
    gains: tuple[str, ...] = ()
    unvoted: tuple[str, ...] = ()

    def without(self, gone: Collection[str]) -> Quorum:
        """Return the votes of the other nodes: only their part of the vote matters."""
        return self._replace(unvoted=tuple(n for n in self.unvoted if n not in gone))

    def survives(self, nodes: int, lost: int) -> bool:
        """Tell whether so many nodes keep quorum when so many of them are lost."""
        left = nodes - lost
        if left <= 0:
            return False
        if self.two_node and nodes == 2:
            return True
        arbiter = 0 if not self.qdevice else nodes - 1 if self.last_man else 1
        return 2 * (left + (0 if self.unvoted else arbiter)) > nodes + arbiter

    def remedy(self, nodes: int, lost: int) -> str:
        """Return what would keep quorum after so many losses, where it is lost."""
        if self._replace(unvoted=()).survives(nodes, lost) and self.unvoted:
            return "a witness that votes"
        if not self.qdevice and Quorum(qdevice=True).survives(nodes, lost):
            return "two_node or a qdevice" if nodes == 2 else "a qdevice"
        return "a qdevice with the algorithm lms"


def of(conf: Section) -> Quorum:
    """Return what a configuration says; ``wait_for_all`` counts at a start only."""
    words = conf.first("quorum").words
    is_off = any(words.get(name) == ON for name in WITHOUT_DEVICE)
    has_device = reading.qdevice_host(conf) is not None and not is_off
    gains = [
        f"{name} is on: {what}, which vmha does not support"
        for name, what in HELPERS.items()
        if words.get(name) == ON
    ]
    return Quorum(
        reading.has_two_node(conf),
        has_device,
        has_device and reading.has_last_man(conf),
        (*_votes(conf), *(_of_device(conf) if not is_off else ())),
        tuple(gains),
    )


def of_file(file: ClusterFile) -> Quorum:
    """Return what a cluster file asks for."""
    device = file.qdevice
    has_last_man = device is not None and device.algorithm == "lms"
    return Quorum(file.two_node, device is not None, has_last_man)


def of_settings(settings: Mapping[str, str]) -> Quorum:
    """Return the same from the keys of corosync-cmapctl(8)."""
    root = Section()
    nodes: dict[str, Section] = {}
    for key, value in settings.items():
        numbered = _NUMBERED.fullmatch(key)
        if numbered:
            place = nodes.setdefault(numbered[1], Section())
            place.words[numbered[2]] = value
        elif key.startswith("quorum."):
            place = root
            *path, name = key.split(".")
            for part in path:
                place = place.inner.setdefault(part, [Section()])[0]
            place.words[name] = value
    root.inner["nodelist"] = [Section(inner={"node": list(nodes.values())})]
    return of(root)


def _votes(conf: Section) -> Iterator[str]:
    """Yield where nodes have other than one vote each, or more votes are expected."""
    nodes = conf.first("nodelist").inner.get("node", [])
    votes = {one.words.get("quorum_votes", ON) for one in nodes}
    if votes - {ON}:
        yield "quorum_votes is not 1 for each node, which vmha does not support"
    expected = conf.first("quorum").words.get("expected_votes")
    if expected is None or not nodes:
        return
    # An arbiter's votes are added by the arbiter.
    if expected != str(len(nodes)):
        yield f"expected_votes is {expected}, but there are {len(nodes)} nodes"


def _of_device(conf: Section) -> Iterator[str]:
    """Yield what of an arbiter is of another kind than the two that vmha knows."""
    if "device" not in conf.first("quorum").inner:
        return
    device = conf.first("quorum", "device")
    model = device.words.get("model", "")
    votes = device.words.get("votes")
    algorithm = device.first("net").words.get("algorithm", "")
    if model != "net":
        yield (
            f"the quorum device has the model {model or '?'}, and vmha supports "
            "only net"
        )
    elif algorithm == "ffsplit":
        if votes not in (None, ON):
            yield f"the quorum device has {votes} votes, but ffsplit needs 1"
    elif algorithm != "lms":
        yield (
            f"the quorum device has the algorithm {algorithm or '?'}, and vmha "
            "supports only ffsplit and lms"
        )
    elif votes is not None:
        yield f"the quorum device has {votes} votes, but lms must set them itself"
