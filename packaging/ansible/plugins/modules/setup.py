#!/usr/bin/python
"""The module vmha.cluster.setup."""

from __future__ import annotations

import os
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.command import Command, Run, options

DOCUMENTATION = """
module: setup
short_description: Make bare servers a cluster whose fencing is proven
description:
  - Runs C(vmha setup), which does only what is still missing.
  - B(Each server is switched off once), to prove its fencing. If that could stop a
    guest, the server stays on and the task fails.
  - Run it on a machine that is not one of the servers, usually C(localhost). It needs
    the package vmha-cluster, and logs in to the servers as root with its own SSH key.
  - To add or remove a node, run C(vmha setup --join) or C(--leave), and then change
    I(nodes).
author: The vmha developers
attributes:
  check_mode:
    description: Runs vmha with C(--dry-run).
    support: full
  diff_mode:
    description: Shows the plan of vmha.
    support: full
options:
  nodes:
    description: The host names of all members, without a domain.
    type: list
    elements: str
  file:
    description: Where vmha keeps its copy of the cluster file; one for each cluster.
      Do not edit it. That vmha brings it up to date does not count as a change.
    type: path
    required: true
  name:
    description: The name of a new cluster. Without it, C(vms).
    type: str
  packages:
    description: The folder with vmha's packages, if the servers have no repository.
    type: path
  controllers:
    description: Existing accounts on the management controllers; other servers get a
      new one. They are used only for a server whose fencing is not yet configured.
    type: list
    elements: dict
    suboptions:
      node: {description: The server., type: str, required: true}
      address: {description: Its controller., type: str, required: true}
      username: {description: The account., type: str, required: true}
      password: {description: Its password., type: str, required: true}
  bridge:
    description: Put each server's network card into a bridge for guests.
    type: bool
    default: false
  mirror:
    description: The empty device for mirrored guests; two if its name differs.
    type: list
    elements: str
  mirror_network:
    description: The network of the mirrors, such as C(10.0.0.0/24).
    type: str
  lvm:
    description: An empty LUN for shared LVM, such as C(san=/dev/mapper/mpatha).
    type: str
  watchdog:
    description: Also fence the servers by their watchdogs.
    type: bool
    default: false
  witness:
    description: A machine outside that gives the cluster a vote. Unless I(watchdog) is
      set, give it in a later task without I(nodes).
    type: str
"""

EXAMPLES = """
- name: Make two servers a cluster with mirrored disks
  vmha.cluster.setup:
    nodes: [node1, node2]
    file: vmha.yaml
    bridge: true
    mirror: [/dev/sdb]
  delegate_to: localhost
  run_once: true
"""

RETURN = """
answers:
  description: By subcommand, what it prints with C(--json).
  returned: always
  type: dict
code:
  description: The result of vmha, such as C(refused), C(error) or C(problems).
  returned: if vmha has not succeeded
  type: str
refusals:
  description: The C(code), C(text) and C(facts) of each refusal.
  returned: if vmha has not succeeded
  type: list
  elements: dict
"""

ACCOUNT = {
    "node": {"type": "str", "required": True},
    "address": {"type": "str", "required": True},
    "username": {"type": "str", "required": True},
    "password": {"type": "str", "required": True, "no_log": True},
}
ARGUMENTS = {
    "nodes": {"type": "list", "elements": "str"},
    "file": {"type": "path", "required": True},
    "name": {"type": "str"},
    "packages": {"type": "path"},
    "controllers": {"type": "list", "elements": "dict", "options": ACCOUNT},
    "bridge": {"type": "bool", "default": False},
    "mirror": {"type": "list", "elements": "str"},
    "mirror_network": {"type": "str"},
    "lvm": {"type": "str"},
    "watchdog": {"type": "bool", "default": False},
    "witness": {"type": "str"},
}


def _accounts_file(vmha: Command, accounts: list[dict[str, Any]]) -> str:
    """Return the path of a file that is only in memory, and ends with this process."""
    # Not memfd_create, which some builds of Python lack. O_EXCL: it never gets a name.
    descriptor = os.open("/dev/shm", os.O_TMPFILE | os.O_EXCL | os.O_RDWR, 0o600)  # noqa: S108
    for number, account in enumerate(accounts, 1):
        fields = [account[key] or "" for key in ACCOUNT]
        line = " ".join(fields)
        if line.splitlines() != [line] or line.rstrip().split(None, 3) != fields:
            vmha.fail(
                f"entry {number} of controllers has an empty value, a line break or a "
                "space: only a password may have spaces, and not at its ends"
            )
        os.write(descriptor, f"{line}\n".encode())
    return f"/proc/{os.getpid()}/fd/{descriptor}"


def _steps(run: Run) -> list[str]:
    steps = [step["text"] for step in run.plan.get("missing", ())]
    for node in run.plan.get("unproven", ()):
        steps.append(f"switch {node} off and on, to prove its fencing")
    if wait_s := run.answer.get("tie_break_s"):
        steps.append(f"set quorum.tie_break_s to {wait_s}")
    return steps


def main() -> None:
    """Do what the servers lack."""
    module = AnsibleModule(
        ARGUMENTS, required_one_of=[("nodes", "witness")], supports_check_mode=True
    )
    vmha = Command(module)
    values = {name: module.params[name] for name in ARGUMENTS}
    nodes = values.pop("nodes")
    for name in ("file", "packages"):
        if values[name]:
            values[name] = os.path.abspath(values[name])
    if values["controllers"]:
        values["controllers"] = _accounts_file(vmha, values["controllers"])
    arguments = options(values)
    if nodes:
        arguments += ["--", *nodes]
    run = vmha.attempt("setup", *arguments)
    steps = _steps(run)
    if steps and not run.refusals:
        vmha.changed("\n".join(steps), run.text)
    # For a dry run, a missing step is a problem.
    if not (module.check_mode and steps and run.code == "problems"):
        vmha.require(run)
    vmha.end()


if __name__ == "__main__":
    main()
