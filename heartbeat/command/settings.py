"""``vmha set``: a guest's tags, class, backup schedule and policy."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import difference
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Change a guest's entry in the cluster's own file, and apply that file, as "vmha edit"
does. The keys are those of the file: tags, class, priority, ha, prefer, after,
recovery, answers, start.KEY and backup.KEY. A list has commas. An empty value removes
the key, so the guest's class or the default applies. A guest's own backup settings
begin as a copy of those of its class. "vmha undo" reverts the change. A guest that
is in no cluster file can get tags and backup settings, as meta attributes.

Exit codes: 0 applied, or not changed; 1 refused and nothing changed, or changed but a
start has failed or Pacemaker has not finished within --wait; 2 a wrong key or value."""
EXAMPLES = """\
  vmha set web1 tags=shop,eu class=gold
  vmha set db1 backup.folder=/srv/backup backup.at=02:00 backup.keep.daily=14
  vmha set db1 backup=    # as its class says"""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guest", metavar="GUEST", help="its name in the cluster")
    parser.add_argument(
        "settings", metavar="KEY=VALUE", nargs="+", type=_setting, help="the new values"
    )
    difference.add_change(parser, "do it despite the objections")


def _setting(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not (key and equals and text.isprintable()):
        raise argparse.ArgumentTypeError(f"{text!r} is no setting, such as tags=shop")
    return key, value.strip()


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show the change, ask, and apply it."""
    from vmha.heartbeat.api.settings import change

    request = difference.request(arguments, streams, shows_text=True)
    outcome = change(*request, arguments.guest, dict(arguments.settings))
    sentence = f"{arguments.guest} has its new settings now."
    return difference.ended(outcome, "applied", arguments, streams, sentence)
