"""Which backups and replicas a change of the configuration gives up. Pure.

Called for its plan. A guest's new class can do that, and a default is in no difference.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.agents.cib import Configuration
from vmha.heartbeat.render import backup, replica
from vmha.heartbeat.render.model import Backup


def sentences(before: Configuration, after: Configuration) -> list[str]:
    """Return one for each kind of loss, about the guests that stay in the cluster."""
    guests: dict[str, list[str]] = {}
    for name in sorted(before.guests("vmha", "VirtualMachine")):
        if name in after.primitives:
            for sentence in _of_guest(before.meta(name), after.meta(name)):
                guests.setdefault(sentence, []).append(name)
    return [sentence.format(", ".join(names)) for sentence, names in guests.items()]


def _of_guest(before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[str]:
    if replica.configured(before) and not replica.configured(after):
        yield "{} will no longer be replicated."
    old, new = backup.configured(before), backup.configured(after)
    if old is None:
        return
    if new is None:
        yield "{} will no longer be backed up."
        return
    if old.folder != new.folder:
        yield "The backups of {} stay in the old folder, where vmha no longer looks."
    if any(now < then for then, now in zip(_kept(old), _kept(new))):
        yield (
            "Backups of {} that the new rules do not keep will be deleted, and vmha "
            "undo does not bring them back."
        )
    if old.offsite_file and not new.offsite_file:
        yield "Backups of {} will no longer be sent off site."


def _kept(rules: Backup) -> tuple[int, ...]:
    return rules.keep_last, rules.keep_daily, rules.keep_weekly, rules.keep_monthly
