"""``vmha unblock``: lets the cluster go on without nodes that do not come back."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.unblock import Blocked

DESCRIPTION = """\
Start the guests although other nodes do not come back: after a power cut of all nodes,
or when more than half of them are lost. Run it on a node that is up.

The fence devices of the absent nodes are asked first. While one of these nodes is on,
the command refuses. If the devices of a node do not answer, or their address is not
proven, somebody must make sure that it has no power; confirm that with --off. A wrong
answer lets guests run twice, which destroys their data.

Exit codes: 0 the cluster goes on; 1 refused, or a node is not yet proven off; 2 the
cluster does not answer."""
EXAMPLES = """\
  vmha unblock
  vmha unblock --off node2   # somebody has seen node2 without power"""
NO = 1


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--off",
        action="append",
        default=[],
        metavar="NODE",
        help="somebody has seen that this node has no power; can be repeated",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="check only")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask for the power of the absent nodes, and go on without them."""
    from vmha.heartbeat.forecast.notes import listed
    from vmha.heartbeat.operations import unblock

    consent.require_root("vmha unblock")
    streams.progress("asking the fence devices of the absent nodes")
    now = unblock.look()
    against = unblock.refusal(now, arguments.off)
    if against or arguments.dry_run:
        return _answer(now, against, arguments, streams, False)
    names = listed([one.name for one in now.absent])
    if not arguments.json:
        for one in now.absent:
            by = "you have seen it" if one.power == unblock.UNKNOWN else "read just now"
            streams.line(f"{one.name}: off ({by})")
    if not consent.is_given(f"Go on without {names}?", arguments, streams):
        streams.say("nothing was done")
        return NO
    if not arguments.yes:  # the power may have returned during the question
        now = unblock.look()
        against = unblock.refusal(now, arguments.off)
        if against:
            return _answer(now, against, arguments, streams, False)
    streams.progress(f"waiting until {names} counts as off")
    is_done = unblock.conduct(now)
    left = "" if is_done else f"{names} is not yet proven off: see vmha status"
    return _answer(now, left, arguments, streams, True)


def _answer(
    now: Blocked,
    against: str,
    arguments: argparse.Namespace,
    streams: Streams,
    is_done: bool,
) -> int:
    """Say what was done, or why nothing was."""
    if arguments.json:
        absent = [one._asdict() for one in now.absent]
        result = {"refused": against, "done": is_done and not against}
        streams.json({"absent": absent, **result})
    elif against:
        streams.say(against if is_done else f"refused: {against}")
    elif is_done:
        streams.line("The cluster has quorum and starts its guests: vmha status.")
    else:
        streams.line("The absent nodes are off: vmha unblock would go on without them.")
    return NO if against else 0
