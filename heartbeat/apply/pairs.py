"""The name-value pairs of one owner in a CIB, of which only vmha's own are changed.

Used by ``target`` for nodes and resources. A pair is vmha's own if its id begins with
"vmha-".
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.cib.storage_moves import FORMER_PATHS, STORAGE_MOVE
from vmha.heartbeat.domain.snapshot import RESUME
from vmha.heartbeat.render import marks
from vmha.heartbeat.render.cib import container_id
from vmha.heartbeat.render.marks import is_own

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

STATE = (
    *("target-role", "maintenance", "standby"),
    *(marks.BEFORE, marks.EXCHANGE, marks.MAINTENANCE, marks.POWER, marks.RESIZE),
    *(marks.RENAME, marks.FORMER_NAMES, marks.LIVE_RESTORE),
    *(STORAGE_MOVE, FORMER_PATHS),
    *marks.PROOFS,
    RESUME,
)
"""No cluster file has these. They stay whatever their id, or a held guest starts."""
OF_COMMANDS = (
    "target-role",
    RESUME,
    marks.BEFORE,
    marks.EXCHANGE,
    marks.RENAME,
    marks.FORMER_NAMES,
    STORAGE_MOVE,
    FORMER_PATHS,
    marks.LIVE_RESTORE,
)
"""vmha stop, rename and a restore write these, so they are not reported as others'."""


class Pairs:
    """All pairs of one kind (``tag``) of an owner; sets with a rule are not looked at.

    ``own_set`` is how the ids of new pairs begin. ``may_take``: the values of
    others' pairs may be changed, because the owner is vmha's or is taken over.
    """

    def __init__(
        self, owner: etree._Element, tag: str, own_set: str, may_take: bool
    ) -> None:
        self.others: tuple[str, ...] = ()
        self._owner = owner
        self._tag = tag
        self._own_set = own_set
        self._may_take = may_take

    def become(self, wanted: Mapping[str, str], alone: bool = False) -> dict[str, str]:
        """Make the pairs these; return those left alone, with the value they have.

        ``alone``: there may be no others beside them.
        """
        self._rename_set()
        present = self._present()
        refused: dict[str, str] = {}
        for name, value in sorted(wanted.items()):
            pair = present.get(name)
            if pair is None:
                self._add(name, value)
            elif pair.get("value") == value:
                continue
            elif is_own(pair) or self._may_take:
                pair.set("value", value)
            else:
                refused[name] = str(pair.get("value"))
        for name, pair in present.items():
            if name not in (*wanted, *STATE) and (alone or is_own(pair)):
                self._remove(pair)
        self.others = tuple(sorted(self._present().keys() - {*wanted, *OF_COMMANDS}))
        return refused

    def _rename_set(self) -> None:
        """Give the set of an earlier version today's id; a node may still have one."""
        sets = {str(one.get("id")): one for one in self._owner.iterfind(self._tag)}
        former, own = sets.get(self._own_set), sets.get(container_id(self._own_set))
        if former is not None and own is not None:
            own.extend(list(former))
            self._owner.remove(former)
        elif former is not None:
            former.set("id", container_id(self._own_set))

    def _present(self) -> dict[str, etree._Element]:
        return {
            str(pair.get("name")): pair
            for one in reversed(self._owner.findall(self._tag))
            for pair in one.iterfind("nvpair")
            if one.find("rule") is None
        }

    def _add(self, name: str, value: str) -> None:
        sets = self._owner.findall(self._tag)
        container = container_id(self._own_set)
        own = next((s for s in sets if s.get("id") == container), None)
        if own is None:
            own = etree.Element(self._tag, id=container)
            operations = self._owner.find("operations")
            if operations is not None:
                operations.addprevious(own)
            else:
                self._owner.append(own)
        ident = f"{self._own_set}-{name}"
        place = next((p for p in own if str(p.get("name")) > name), None)
        made = etree.Element("nvpair", id=ident, name=name, value=value)
        if place is not None:
            place.addprevious(made)
        else:
            own.append(made)

    def _remove(self, pair: etree._Element) -> None:
        parent = pair.getparent()
        if parent is None:
            return
        parent.remove(pair)
        if not len(parent):
            self._owner.remove(parent)
