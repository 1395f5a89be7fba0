"""The configuration and the cluster's file with a guest's new name; raises Refused.

The resource keeps all its settings, also those of pcs. Ids that were made from the old
name change too, because a new guest of that name will need them.
"""

from __future__ import annotations

import copy
import re

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import cluster_file, succession
from vmha.heartbeat.apply.cluster_file import NAME
from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.apply.existing import REFERENCES
from vmha.heartbeat.apply.proposal import applied
from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.clusterfile.renaming import with_name
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import renames
from vmha.heartbeat.records.renames import Renaming
from vmha.heartbeat.records.revisions import Revision, named, naming
from vmha.heartbeat.render import marks
from vmha.heartbeat.render.start_order import AFTER
from vmha.heartbeat.storage import kinds

_BEFORE_NAME = (
    *("by-vmha-resource-", "vmha-resource-", "cli-ban-", "cli-prefer-"),
    *("location-", "colocation-", marks.RESTART, marks.MIGRATION),
)
_LISTED = ("resource_ref", "obj_ref")
"""The id of these elements is a reference."""


def rehearsed(
    context: Context, live: etree._Element, renaming: Renaming
) -> etree._Element:
    """Return the CIB for a forecast, while the definition has only its old path."""
    old, new, config = renaming.old, renaming.new, renaming.definition
    after = renamed(live, renaming)
    if revision := _revision(context, live):
        with_name(revision.text, old, new, config.old, config.new)  # it may refuse
        text = with_name(revision.text, old, new, config.old, config.old)
        return _with_file(context, live, after, revision.text, text)
    return after


def switched(
    context: Context, live: etree._Element, renaming: Renaming
) -> etree._Element:
    """Return the CIB to patch in, and give the nodes the file that it names.

    That revision has no earlier ones: their journals would bring the old name back.
    """
    old, new, config = renaming.old, renaming.new, renaming.definition
    after = renamed(live, renaming)
    revision = _revision(context, live)
    if revision is None:
        return after
    text = with_name(revision.text, old, new, config.old, config.new)
    after = _with_file(context, live, after, revision.text, text)
    revision = succession.rewritten(revision, text, "rename")._replace(
        node=context.nodes.own,
        at_s=context.now_s(),
        journal="",
        earlier=(),
        amendments=(),
    )
    return naming(after, cluster_file.spread(context, revision, live))


def renamed(live: etree._Element, renaming: Renaming) -> etree._Element:
    """Return the CIB in which the resource and all references have the name; pure."""
    old, new = renaming.old, renaming.new
    _require_same_patterns(live, old, new)
    former = renames.former(Configuration(live).meta(old)).after(renaming)
    after = copy.deepcopy(live)
    primitive = Configuration(after).primitives[old]
    for pair in primitive.iterfind("instance_attributes/nvpair[@name='config']"):
        pair.set("value", renaming.definition.new)
    ids = _new_ids(after, primitive, old, new)
    elements = after.findall("configuration//*")
    staying = {str(element.get("id")) for element in elements} - ids.keys()
    if taken := staying & {*ids.values()}:
        raise Refused(f"the cluster already has {min(taken)}: choose another name")
    for element in elements:
        for key in ("id", *REFERENCES):
            if ident := ids.get(element.get(key, "")):
                element.set(key, ident)
    if Configuration(after).every_value(new, "config") != {renaming.definition.new}:
        raise Refused(f"{old} inherits its config: set that in its own resource first")
    for pair in after.iterfind(f".//meta_attributes/nvpair[@name='{AFTER}'][@value]"):
        names = pair.get("value", "").split(",")
        pair.set("value", ",".join(new if name == old else name for name in names))
    return with_meta(after, new, {marks.FORMER_NAMES: renames.FORMER.text(former)})


def _new_ids(
    cib: etree._Element, primitive: etree._Element, old: str, new: str
) -> dict[str, str]:
    of_storage = dict(zip(sorted(kinds.rule_ids(old)), sorted(kinds.rule_ids(new))))
    beginnings = {**of_storage, **{b + old: b + new for b in (*_BEFORE_NAME, "")}}
    owned = [primitive]
    for constraint in cib.iterfind("configuration/constraints/*"):
        is_its = old in (constraint.get("rsc"), constraint.get("then"))
        is_from_file = marks.is_own(constraint)  # an apply gives these their ids
        if constraint.get("id") in of_storage or (is_its and not is_from_file):
            owned.append(constraint)
    ids: dict[str, str] = {}
    for element in (inner for outer in owned for inner in outer.iter("*")):
        ident = "" if element.tag in _LISTED else element.get("id", "")
        for before, after in beginnings.items():
            if f"{ident}-".startswith(f"{before}-"):
                ids.setdefault(ident, after + ident.removeprefix(before))
    return ids


def _require_same_patterns(live: etree._Element, old: str, new: str) -> None:
    for constraint in live.iterfind("configuration/constraints/*[@rsc-pattern]"):
        pattern = constraint.get("rsc-pattern", "").removeprefix("!")
        if not _is_indifferent(pattern, old, new):
            raise Refused(
                f"the pattern of the constraint {constraint.get('id')} may match only "
                f"one of {old} and {new}: change it first"
            )


def _is_indifferent(pattern: str, old: str, new: str) -> bool:
    if "[:" in pattern:  # Python lacks the character classes of POSIX
        return False
    try:
        return bool(re.search(pattern, old)) == bool(re.search(pattern, new))
    except re.error:
        return False


def _revision(context: Context, live: etree._Element) -> Revision | None:
    if context.revisions is None or not named(live):
        return None
    return context.revisions.get(named(live), live)


def _with_file(
    context: Context,
    live: etree._Element,
    after: etree._Element,
    old_text: str,
    new_text: str,
) -> etree._Element:
    """Work the new file in, if that changes nothing but the name."""
    if new_text == old_text:
        return after
    deadline = context.deadline()
    present = applied(live, reading.parse(old_text, NAME), deadline)
    if drift := [change.subject for change in changes(live, present.cib)]:
        raise Refused(
            f"the cluster differs from its file in {listed(drift)}: see vmha diff, "
            "then vmha edit or vmha apply"
        )
    wanted = applied(after, reading.parse(new_text, NAME), deadline)
    if wanted.conflicts:
        raise Refused(f"{wanted.conflicts[0].sentence}: see vmha diff")
    return wanted.cib
