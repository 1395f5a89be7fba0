#!/usr/bin/python
"""The module vmha.cluster.facts."""

from __future__ import annotations

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.command import Command

DOCUMENTATION = """
module: facts
short_description: Read the state of the cluster and its guests
description:
  - Runs C(vmha status) and C(vmha list). Run it as root on one member of the cluster.
  - It fails if the cluster does not answer, but not if the cluster has problems.
author: The vmha developers
attributes:
  check_mode:
    description: It changes nothing.
    support: full
options: {}
"""

EXAMPLES = """
- name: Read the cluster
  vmha.cluster.facts:

- name: Go on only if it is healthy and db1 runs
  ansible.builtin.assert:
    that:
      - ansible_facts.vmha.healthy
      - ansible_facts.vmha.guests.db1.state == 'running'
"""

RETURN = """
ansible_facts:
  description: The facts.
  returned: success
  type: dict
  contains:
    vmha:
      description: The cluster.
      type: dict
      contains:
        healthy:
          description: Whether C(vmha status) finds no problem.
          type: bool
        status:
          description: What C(vmha status --json) prints.
          type: dict
        guests:
          description: By name, what C(vmha list --json) prints. Null means unknown.
          type: dict
"""


def main() -> None:
    """Gather the facts."""
    module = AnsibleModule({}, supports_check_mode=True)
    vmha = Command(module)
    status = vmha.run("status")
    if status.code != "problems":
        vmha.require(status)
    guests = {guest["name"]: guest for guest in vmha.ask("list")["guests"]}
    facts = {"healthy": status.code == "ok", "status": status.answer, "guests": guests}
    module.exit_json(changed=False, ansible_facts={"vmha": facts})


if __name__ == "__main__":
    main()
