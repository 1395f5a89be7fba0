"""The cluster file that a request works with: the cluster's own, or a private copy.

A saved CIB has no file of its own, and only root can read the cluster's.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import NamedTuple

from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import STDIN
from vmha.heartbeat.apply import succession
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation.context import IDLE, Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.revisions import (
    Missing,
    Revision,
    Superseded,
    checksum_of,
    named,
    naming,
)
from vmha.heartbeat.render.model import ClusterFile

NAME = "the cluster's file"
USUAL = "vmha.yaml"
NONE_YET = (
    "the cluster has no file of its own yet: run vmha apply FILE once. If you have no "
    "file, vmha import -o vmha.yaml writes one"
)
LOST = "Bring back a node that has it, or run vmha apply FILE with a copy"
POLL_S = 0.5


class Overtaken(Refused):
    """The cluster has another file than the one that a change began with."""

    def __init__(self) -> None:
        super().__init__(f"{NAME} was changed meanwhile: try again")


class Draft(NamedTuple):
    """A text that may become the cluster's file, and its content.

    ``revision`` was current when it was read: "" for none, None if nobody asked.
    ``path`` and ``on_disk`` are those of a private copy. ``unedited`` is the content
    before a command changed it, and ``is_current`` if that was the cluster's file.
    """

    text: str
    file: ClusterFile
    revision: str | None = None
    path: str = ""
    on_disk: str = ""
    unedited: ClusterFile | None = None
    is_current: bool = False

    def changed(self, text: str) -> Draft:
        """Return it with a command's change; raises BadClusterFile."""
        return _with_text(self, text)._replace(unedited=self.unedited or self.file)

    def origin(self, context: Context) -> str:
        """Return the name of a private copy in the whole cluster."""
        path = "-" if self.path in STDIN else os.path.realpath(self.path)
        return f"{context.nodes.own}:{path}"


def current(context: Context) -> tuple[str, Revision]:
    """Return the current revision with its checksum; raises CannotDo without one."""
    if context.is_saved:
        raise CannotDo("a saved CIB has no cluster file: name one", "FILE")
    if context.revisions is None:
        raise CannotDo(f"only root can read {NAME}", "FILE")
    live = context.cluster.read(context.deadline())
    if not (checksum := named(live)):
        raise CannotDo(NONE_YET, "FILE")
    try:
        return checksum, context.revisions.get(checksum, live)
    except Missing as error:
        raise CannotDo(f"{error}. {LOST}", "FILE") from error


def read(context: Context, path: str | None = None) -> Draft:
    """Return the cluster's file, or the private copy at ``path``.

    Raises CannotDo, BadClusterFile, and AgentError if the cluster does not answer.
    """
    if path is not None:
        return _private(context, path, may_replace=False)
    checksum, revision = current(context)
    file = reading.parse(revision.text, NAME)
    return Draft(revision.text, file, checksum, is_current=True)


def editable(context: Context, path: str | None) -> Draft:
    """Return the file that a command is to edit; ./vmha.yaml is used if it is there."""
    if path in STDIN:
        raise CannotDo("standard input cannot be edited: name the file", "--file")
    if path is None and context.revisions and not os.path.lexists(USUAL):
        return read(context)
    return _private(context, USUAL if path is None else path, may_replace=True)


def _private(context: Context, path: str, may_replace: bool) -> Draft:
    """Read a copy. One that is only outdated, not edited, may be replaced."""
    text = reading.read_text(path)
    draft = Draft(text, reading.parse(text, path), None, path, text)
    if context.revisions is None:
        return draft
    live = context.cluster.read(context.deadline())
    draft = draft._replace(revision=named(live))
    if not draft.revision:
        return draft
    try:
        revision = context.revisions.get(draft.revision, live)
    except Missing as error:
        context.notice(f"warning: {path} may be outdated: {error}")
        return draft
    missed = missed_by(context, draft, revision, live)
    if text != revision.text and checksum_of(text) in revision.former_texts:
        origin = draft.origin(context)
        if missed and may_replace and succession.lacks_only(revision, text, origin):
            context.notice(f"{path} is outdated: this change brings it up to date")
            return _with_text(draft, revision.text)._replace(is_current=True)
        context.notice(f"warning: {path} is an earlier version of {NAME}")
    clones = [
        former.setting.removeprefix("guests.")
        for former in missed
        if former.command == succession.CLONE
    ]
    if clones:  # an apply has always left them alone
        with suppress(editing.Unfit, BadClusterFile):  # then it is an objection
            file = reading.parse(revision.text, NAME)
            for name in clones:
                text = succession.with_clone(text, name, file)
            draft = _with_text(draft, text)
            context.notice(f"{path} lacks {', '.join(clones)}: taken from {NAME}")
    return draft


def missed_by(
    context: Context, draft: Draft, revision: Revision, live: etree._Element
) -> list[Superseded]:
    """Return what a private copy would revert; not a clone that pcs has deleted."""
    present = {f"guests.{resource.get('id')}" for resource in live.iter("primitive")}
    return [
        former
        for former in succession.reverted(revision, draft.text, draft.origin(context))
        if former.command != succession.CLONE or former.setting in present
    ]


def _with_text(draft: Draft, text: str) -> Draft:
    return draft._replace(text=text, file=reading.parse(text, draft.file.path))


def basis(context: Context, draft: Draft) -> Revision | None:
    """Return the revision that a draft would replace, which ``read`` has fetched."""
    store = context.revisions
    return store.local(draft.revision) if store and draft.revision else None


def spread(context: Context, revision: Revision, live: etree._Element) -> str:
    """Give the nodes a revision, and return its checksum; raises CannotDo."""
    if context.revisions is None:
        raise CannotDo(f"only root can change {NAME}")
    try:
        checksum, failures = context.revisions.spread(revision, live)
    except OSError as error:
        raise CannotDo(f"{NAME} cannot be saved on this node: {error}") from error
    for failure in failures:
        context.notice(f"warning: {NAME} was not copied to {failure}")
    return checksum


def await_idle(context: Context, deadline: Deadline) -> None:
    """Raise Refused unless Pacemaker comes to rest.

    A change that is planned from a busy cluster is outdated at its next status update.
    """
    context.show_wait(IDLE, deadline)
    if not deadline.until(lambda: context.cluster.is_idle(deadline), POLL_S):
        raise Refused("Pacemaker has an operation under way: try again later")


def switch(context: Context, former: str, checksum: str, deadline: Deadline) -> None:
    """Make another revision the current one, and change nothing else."""

    def switched(live: etree._Element) -> etree._Element:
        if named(live) != former:
            raise Overtaken
        await_idle(context, deadline)
        return naming(live, checksum)

    context.cluster.amend(switched, deadline)
