"""What must be known of this machine before a subcommand gets a saved CIB."""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.forecast.guests import AGENTS

OWN_CIB = "/var/lib/pacemaker/cib/cib.xml"
"""Where Pacemaker keeps this node's configuration, also while it is stopped."""
ANSWERS_S = 30.0


def shadow_file(environ: Mapping[str, str]) -> str:
    """Return the file of the shadow CIB that the environment names."""
    names = ("CIB_shadow", "CIB_shadow_dir", "HOME")
    passed = {name: environ[name] for name in names if name in environ}
    words = ["crm_shadow", "--file"]
    return pacemaker.answer(words, Deadline(ANSWERS_S), passed).strip()


def may_have_guests() -> bool:
    """Return whether this machine is a node of a cluster with guests, or may be one."""
    try:
        with open(OWN_CIB, encoding="utf-8", errors="replace") as file:
            return bool(Configuration(parsed(file.read())).of_agents(AGENTS))
    except FileNotFoundError:
        return False
    except (OSError, Refused):
        return True
