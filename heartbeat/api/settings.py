"""``vmha set``: what ``vmha edit`` does for one guest, without an editor."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.heartbeat.apply import cluster_file, guest_meta
from vmha.heartbeat.apply.change import ChangeOutcome, ConfigurationChange, Limits
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.apply.guest_meta import MetaChange
from vmha.heartbeat.clusterfile import editing, guest_settings
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.records.revisions import named
from vmha.heartbeat.render.marks import MARK, MARKED

OF_RESIZE = {"cpu": "--cpu", "memory_mib": "--memory", "description": "--description"}


def change(
    context: Context,
    limits: Limits,
    consent: Consent,
    guest: str,
    settings: Mapping[str, str],
) -> ChangeOutcome:
    """Change a guest's entry in the cluster's file, or else its resource."""
    for path in settings:
        _require_settable(guest, path)
    try:
        operation = _operation(context, limits, guest, settings)
    except editing.Unfit as error:
        text = f"the entry of {guest} has a form that only vmha edit can change"
        raise CannotDo(text, "GUEST") from error
    except BadClusterFile as error:  # its lines are of a text that nobody sees
        problems = []
        for _, path, message in error.problems:
            key = path.removeprefix(f"guests.{guest}.").removeprefix(
                f"guests.{guest_meta.ENTRY}."
            )
            problems.append(f"{key}: {message}")
        raise BadUsage("; ".join(problems), "KEY=VALUE") from error
    return runner.run(operation, context, consent)


def _operation(
    context: Context, limits: Limits, guest: str, settings: Mapping[str, str]
) -> ConfigurationChange:
    """Return the change of the file, or else of the resource."""
    live = context.cluster.read(context.deadline())
    draft = cluster_file.read(context) if named(live) else None
    if draft and any(entry.name == guest for entry in draft.file.guests):
        text = guest_settings.changed(draft.text, guest, settings)
        # Also if the text is the same: the cluster may differ from its file.
        return Apply(limits, draft.changed(text), Scope(), command="set")
    cib = Configuration(live)
    if guest not in cib.of_agents(GUEST_AGENTS):
        raise unknown("guest", guest, cib.of_agents(GUEST_AGENTS))
    if any(path.partition(".")[0] not in guest_meta.KEYS for path in settings):
        raise CannotDo(guest_meta.ONLY.format(guest), "KEY=VALUE")
    edit = partial(guest_meta.changed, guest=guest, settings=settings)
    edit(live)  # bad input ends here
    if cib.meta(guest).get(MARK) == MARKED:
        context.notice(f"If you keep a cluster file, update {guest} there too.")
    return MetaChange(limits, guest, edit)


def _require_settable(guest: str, path: str) -> None:
    if path in OF_RESIZE:
        text = f"to change {path}, use vmha resize {guest} {OF_RESIZE[path]}"
        raise BadUsage(text, "KEY=VALUE")
    if path not in guest_settings.KEYS and not path.startswith(("backup.", "start.")):
        keys = ", ".join(sorted(guest_settings.KEYS))
        text = f"{path!r} is not one of {keys}: change other keys with vmha edit"
        raise BadUsage(text, "KEY=VALUE")
