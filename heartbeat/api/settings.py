"""``vmha set``: what ``vmha edit`` does for one guest, without an editor."""

from __future__ import annotations

from collections.abc import Mapping

from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.change import ChangeOutcome, Limits
from vmha.heartbeat.apply.cluster_file import NAME
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.clusterfile import editing, guest_settings
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.runner import Consent, Outcome, Plan

OF_RESIZE = {"cpu": "--cpu", "memory_mib": "--memory", "description": "--description"}


def change(
    context: Context,
    limits: Limits,
    consent: Consent,
    guest: str,
    settings: Mapping[str, str],
) -> ChangeOutcome:
    """Change a guest's entry in the cluster's file, and apply that file."""
    for path in settings:
        _require_settable(guest, path)
    draft = cluster_file.read(context)
    names = [entry.name for entry in draft.file.guests]
    if guest not in names:
        guess = Guesser().meant(guest, names)
        raise CannotDo(f"{NAME} has no guest {guest}{guess}", "GUEST")
    try:
        edited = draft.changed(guest_settings.changed(draft.text, guest, settings))
    except editing.Unfit as error:
        text = f"the entry of {guest} has a form that only vmha edit can change"
        raise CannotDo(text, "GUEST") from error
    except BadClusterFile as error:  # its lines are of a text that nobody sees
        own = f"guests.{guest}."
        problems = (f"{p.path.removeprefix(own)}: {p.message}" for p in error.problems)
        raise BadUsage("; ".join(problems), "KEY=VALUE") from error
    if edited.text == draft.text:
        context.stage(f"{guest} has these settings already in {NAME}.")
        return Outcome(runner.PLANNED, Plan(None, "", None, is_empty=True))
    return runner.run(Apply(limits, edited, Scope(), command="set"), context, consent)


def _require_settable(guest: str, path: str) -> None:
    if path in OF_RESIZE:
        text = f"to change {path}, use vmha resize {guest} {OF_RESIZE[path]}"
        raise BadUsage(text, "KEY=VALUE")
    if path not in guest_settings.KEYS and not path.startswith(("backup.", "start.")):
        keys = ", ".join(sorted(guest_settings.KEYS))
        text = f"{path!r} is not one of {keys}: change other keys with vmha edit"
        raise BadUsage(text, "KEY=VALUE")
