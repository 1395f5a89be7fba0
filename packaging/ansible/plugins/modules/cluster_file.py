#!/usr/bin/python
"""The module vmha.cluster.cluster_file."""

from __future__ import annotations

import json

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.command import Command, options

DOCUMENTATION = """
module: cluster_file
short_description: Change settings in the cluster's file, and apply it
description:
  - Runs C(vmha edit --merge). Run it as root on one member of the cluster.
  - What I(settings) does not name stays as it is. So do the nodes that
    M(vmha.cluster.setup) has entered, and the guests of M(vmha.cluster.guest).
  - It fails if it would add, remove or resize a guest. Name a guest only after the task
    that makes it.
  - The whole file is applied, so a value that was changed with pcs is set again.
author: The vmha developers
attributes:
  check_mode:
    description: Runs vmha with C(--dry-run).
    support: full
  diff_mode:
    description: Shows the plan of vmha.
    support: full
options:
  settings:
    description:
      - A part of a cluster file. Mappings are merged, a list such as C(rules) is
        replaced as a whole, and C(null) removes a key.
      - A guest's own C(backup) replaces that of its class as a whole. Repeat all its
        keys, or older backups may be deleted.
      - A cluster file has no passwords. Name a C(password_file) instead.
    type: dict
    required: true
  allow_restart:
    description: Accept that Pacemaker restarts running guests for this change.
      Without it, vmha gets C(--no-restart).
    type: bool
    default: false
  force:
    description: Accept the objections of vmha, for example that a guest is stopped.
    type: bool
    default: false
  adopt:
    description: Take over settings that vmha has not written.
    type: bool
    default: false
  wait:
    description: How long Pacemaker may take to carry the change out.
    type: str
    default: 30m
"""

EXAMPLES = """
- name: Back up the class gold, and send no more mail
  vmha.cluster.cluster_file:
    settings:
      classes:
        gold: {priority: 3, backup: {folder: /srv/backups, at: "02:00"}}
      guests:
        db1: {class: gold}
      alerts: {mail: null}

- name: Take the settings from a file
  vmha.cluster.cluster_file:
    settings: "{{ lookup('file', 'settings.yaml') | from_yaml }}"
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

ARGUMENTS = {
    "settings": {"type": "dict", "required": True},
    "allow_restart": {"type": "bool", "default": False},
    "force": {"type": "bool", "default": False},
    "adopt": {"type": "bool", "default": False},
    "wait": {"type": "str", "default": "30m"},
}


class UnloggedModule(AnsibleModule):  # type: ignore[misc]  # Ansible has no types
    """Ansible would log the settings before vmha can refuse a password in them.

    With no_log it would mask each of their values in the diff.
    """

    def log(self, msg: str, log_args: object = None) -> None:
        """Write nothing to the node's journal."""


def main() -> None:
    """Merge the settings."""
    module = UnloggedModule(ARGUMENTS, supports_check_mode=True)
    given = module.params
    vmha = Command(module)
    vmha.result["invocation"] = {"module_args": {**given, "settings": "(withheld)"}}
    values = {name: given[name] for name in ("force", "adopt", "wait")}
    values.update(merge="-", no_restart=not given["allow_restart"])
    settings = json.dumps(given["settings"], ensure_ascii=False)
    vmha.change("edit", *options(values), stdin=settings)
    vmha.end()


if __name__ == "__main__":
    main()
