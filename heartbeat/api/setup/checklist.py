"""What all forms of ``vmha setup`` share: the servers, and the steps that they lack.

They run on any machine whose ssh key the servers accept, perhaps before there is a
cluster: so they need no root here and take no claim. They need no journal either: the
next run finds what is still missing.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple, Protocol, TypeVar

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Operation, Plan
from vmha.heartbeat.setup import (
    accounts,
)
from vmha.heartbeat.setup.machine import Machine
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.shells import Shells

LEAST = 2
NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
Result = TypeVar("Result")


class Person(Protocol):
    """The administrator, for what no flag can answer."""

    def accepts_risk(self, question: str) -> bool:
        """Ask despite --yes; if nobody is there, the answer is no."""

    def complete(
        self, known: accounts.Accounts, machines: Sequence[Machine]
    ) -> accounts.Accounts:
        """Add the accounts that the administrator has for these machines."""

    def announce_accounts(self, names: Sequence[str]) -> None:
        """Say which nodes' controllers will get a new account."""


class Checklist(NamedTuple):
    """The servers as they were found, and what is to be done."""

    site: Site
    todo: Sequence[Step] = ()

    def planned(
        self, refusals: Sequence[Refusal] = (), question: str = "Make these changes?"
    ) -> Plan[Checklist]:
        """Return its plan, which asks only if something is missing."""
        facts = {"missing": [step._asdict() for step in self.todo]}
        return Plan(self, question if self.todo else "", None, refusals, facts)


class ServerOperation(Operation[Checklist, Result]):
    """A form of ``vmha setup``."""

    name = "setup"
    needs_root = False

    def look_again(self, context: Context, plan: Plan[Checklist]) -> tuple[()]:
        """Leave that to the steps, which look at the servers when their turn comes."""
        return ()


def own_name() -> str:
    """Return this machine's host name."""
    return os.uname().nodename.partition(".")[0]


def shells(context: Context, names: Sequence[str]) -> Shells:
    """Return the servers' shells, once no earlier run works there any more."""
    own = own_name() if own_name() in names else ""
    nodes = Shells(own, context.environ, context.progress)
    context.progress("looking at the servers")
    nodes.wait(names, context.progress)
    return nodes


@contextmanager
def timed(context: Context, step: Step) -> Iterator[None]:
    """Announce a step, and report afterwards how long it took, or that it failed."""
    context.progress(f"{step.text} ...")
    began_s = time.monotonic()
    try:
        yield
    except AgentError:
        context.notice(
            f"This step has failed: {step.text}. Run the same command again when the "
            "cause is fixed: it does only what is still missing."
        )
        raise
    context.stage(f"{time.monotonic() - began_s:5.0f} s  {step.text}", step)


def check_names(names: Sequence[str]) -> None:
    """Raise BadUsage for names that cannot be those of a cluster's nodes."""
    for name in names:
        if not NAME.fullmatch(name):
            accepted = "give a host name without a domain, such as node1"
            raise BadUsage(f"{name!r} is not accepted: {accepted}", "NODE")
    if len(set(names)) < max(LEAST, len(names)):
        raise BadUsage("name at least two servers, each once", "NODE")
