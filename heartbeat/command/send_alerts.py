"""``vmha send-alerts``: the service that sends messages (vmha-alerts.service)."""

from __future__ import annotations

import argparse
from typing import NoReturn

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Send messages about failures, until it is terminated. systemd runs this on each node as
vmha-alerts.service; only one node sends."""
EXAMPLES = "  systemctl status vmha-alerts"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare no arguments."""
    del parser


def run(arguments: argparse.Namespace, streams: Streams) -> NoReturn:
    """Send until the process is terminated."""
    from vmha.heartbeat.api.alerts import send_alerts

    send_alerts(terminal.context(arguments, streams))
