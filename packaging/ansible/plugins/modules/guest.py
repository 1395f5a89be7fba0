#!/usr/bin/python
"""The module vmha.cluster.guest."""

from __future__ import annotations

import os
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.command import Command, options

DOCUMENTATION = """
module: guest
short_description: Create, resize, start, stop or remove a guest
description:
  - Runs C(vmha create), C(add), C(resize), C(start), C(stop) or C(remove). Run it as
    root on one member of the cluster. Paths are those of that node.
  - An existing guest gets I(state), I(cpu), I(memory) and I(disks). The options for a
    new guest do not change it. M(vmha.cluster.cluster_file) changes its class, backup
    and rules.
  - It never restarts the guest for a new size. If that cannot be changed live, the task
    fails; use I(next_start), or I(state=stopped).
  - vmha compares a size with the definition on every node. So a task with a size fails
    while a node is offline or on standby.
author: The vmha developers
attributes:
  check_mode:
    description: Runs vmha with C(--dry-run).
    support: full
  diff_mode:
    description: Shows the plan of vmha.
    support: full
options:
  name:
    description: The guest's name in the cluster.
    type: str
    required: true
  state:
    description:
      - C(present) starts a new guest, and leaves an existing one running or stopped.
      - C(absent) shuts it down and removes it from the cluster. Its files stay.
    type: str
    choices: [present, started, stopped, absent]
    default: present
  cpu:
    description: The number of processors.
    type: int
  memory:
    description: The memory, in MiB or as C(8G).
    type: str
  disks:
    description: The sizes of all its writable disks, as C(40G), in the order of
      C(vmha show). The disks of an existing guest only grow; another number of disks
      or a smaller size fails.
    type: list
    elements: str
  next_start:
    description: Give a running guest I(cpu) and I(memory) at its next start.
    type: bool
    default: false
  image:
    description: For a new guest, the disk image to copy.
    type: path
  iso:
    description: For a new guest, an installer that all nodes have.
    type: path
  definition:
    description: For a new guest whose disks exist, its libvirt XML. It starts at once.
      Of the other options for a new guest it takes only I(class) and I(host_group).
    type: path
  storage:
    description: For a new guest, a named storage, C(mirror), or a shared folder's
      absolute path.
    type: str
  networks:
    description: For a new guest, the network of each card, as C(br0) or C(br0,vlan=20).
    type: list
    elements: str
  os:
    description: For a new guest, C(linux) or C(windows); it chooses the hardware.
    type: str
  firmware:
    description: For a new guest, C(bios), C(uefi) or C(secure-boot).
    type: str
  class:
    description: For a new guest, a class of the cluster file.
    type: str
  host_group:
    description: For a new guest, the hosts that may run it.
    type: str
  ssh_keys:
    description: For a new guest's cloud-init, the texts of public keys.
    type: list
    elements: str
  user_data:
    description: For a new guest's cloud-init, the text of user data. It is not logged.
    type: str
  address:
    description: For a new guest's cloud-init, an address such as C(192.0.2.7/24).
    type: str
  gateway:
    description: The router for I(address).
    type: str
  dns:
    description: The name servers for I(address).
    type: list
    elements: str
  wait:
    description: How long to wait for a new guest to answer in the network. Without
      it, 2 minutes with cloud-init, else not at all. No answer is no failure.
    type: str
  delete_disks:
    description: With I(state=absent), also delete its disks. B(That cannot be undone.)
      The disks of a guest that is no longer in the cluster stay.
    type: bool
    default: false
  force:
    description: Accept the objections of vmha, also that other guests stop or restart.
    type: bool
    default: false
"""

EXAMPLES = """
- name: Run a guest from a cloud image
  vmha.cluster.guest:
    name: db1
    state: started
    image: /srv/guests/debian.qcow2
    cpu: 4
    memory: 8G
    disks: [40G, 200G]
    networks: ["br0,vlan=20"]
    ssh_keys: ["{{ lookup('file', 'id_ed25519.pub') }}"]

- name: Remove a guest with its data
  vmha.cluster.guest:
    name: test1
    state: absent
    delete_disks: true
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

TEXT = {"type": "str"}
TEXTS = {"type": "list", "elements": "str"}
SWITCH = {"type": "bool", "default": False}
STATES = ["present", "started", "stopped", "absent"]
OF_CREATE = {
    "image": {"type": "path"},
    "iso": {"type": "path"},
    "storage": TEXT,
    "networks": TEXTS,
    "os": TEXT,
    "firmware": TEXT,
    "ssh_keys": {**TEXTS, "no_log": False},
    "user_data": {**TEXT, "no_log": True},
    "address": TEXT,
    "gateway": TEXT,
    "dns": TEXTS,
    "wait": TEXT,
}
ARGUMENTS = {
    "name": {**TEXT, "required": True},
    "state": {**TEXT, "choices": STATES, "default": "present"},
    "cpu": {"type": "int"},
    "memory": TEXT,
    "disks": TEXTS,
    "next_start": SWITCH,
    "definition": {"type": "path"},
    "class": TEXT,
    "host_group": TEXT,
    "delete_disks": SWITCH,
    "force": SWITCH,
    **OF_CREATE,
}
FLAGS = {"disks": "disk", "networks": "network", "ssh_keys": "ssh_key_text"}
PACEMAKER_WAIT = "30m"


class GuestTask:
    """The subcommands that bring one guest into the state of the task."""

    def __init__(self, vmha: Command) -> None:
        self.vmha = vmha
        self.given: dict[str, Any] = vmha.module.params
        self.name: str = self.given["name"]
        self.state: str = self.given["state"]

    def run(self) -> None:
        """Choose them."""
        if any("+" in size for size in self.given["disks"] or ()):
            self.vmha.fail("a disk with + would grow in every run: give its whole size")
        names = [guest["name"] for guest in self.vmha.ask("list")["guests"]]
        if self.state == "absent":
            if self.name in names:
                self._remove()
        elif self.name in names:
            self._update()
        elif self.given["definition"]:
            self._add()
        elif self.given["image"] or self.given["iso"]:
            self._create()
        else:
            self.vmha.fail(
                f"there is no guest {self.name}: give image, iso or definition"
            )

    def _values(self, *names: str) -> dict[str, Any]:
        return {FLAGS.get(name, name): self.given[name] for name in names}

    def _arguments(self, values: dict[str, Any], subject: str = "") -> list[str]:
        forced = {**values, "force": self.given["force"]}
        return [*options(forced), "--", subject or self.name]

    def _create(self) -> None:
        values = self._values(
            *OF_CREATE, "cpu", "memory", "disks", "class", "host_group"
        )
        values["no_restart"] = not self.given["force"]
        for name in ("image", "iso"):
            if values[name]:
                values[name] = os.path.abspath(values[name])
        if self.state == "stopped":
            values.update(no_start=True, wait=None)
        if user_data := values.pop("user_data"):
            values["user_data"] = "-"
        self.vmha.change("create", *self._arguments(values), stdin=user_data or "")
        risk = self.vmha.result["answers"]["create"].get("risk")
        if risk and self.state != "stopped":
            self.vmha.module.warn(f"{self.name} may not survive a node's loss: {risk}")

    def _add(self) -> None:
        if self.state == "stopped":
            self.vmha.fail(
                f"{self.name} would start when it is added: use state present"
            )
        values = self._values("name", "class", "host_group")
        values.update(wait=PACEMAKER_WAIT, no_restart=not self.given["force"])
        path = os.path.abspath(self.given["definition"])
        self.vmha.change("add", *self._arguments(values, path))
        if not self.vmha.module.check_mode:
            self._resize(self._disks())

    def _remove(self) -> None:
        values = self._values("delete_disks")
        values.update(wait=PACEMAKER_WAIT, no_restart=not self.given["force"])
        self.vmha.change("remove", *self._arguments(values))

    def _update(self) -> None:
        """Resize after a stop and before a start: a stopped guest takes any size."""
        disks = self._disks()
        if self.state == "stopped":
            self.vmha.change("stop", *self._arguments({}))
        self._resize(disks)
        if self.state == "started":
            self.vmha.change("start", *self._arguments({}))

    def _resize(self, disks: list[str]) -> None:
        size = self._values("cpu", "memory")
        requests = [{**size, "disk": disks}]
        if self.given["next_start"] and options(size):  # a disk grows at once
            requests = [{**size, "next_start": True}, {"disk": disks}]
        is_stop_due = self.vmha.module.check_mode and self.vmha.result["changed"]
        for values in filter(options, requests):
            run = self.vmha.attempt("resize", *self._arguments(values))
            if run.refusals and is_stop_due:
                self.vmha.module.warn(
                    f"the new size of {self.name} can be checked only after its stop; "
                    f"while it runs, vmha refuses: {run.reason}"
                )
            else:
                self.vmha.record(run)

    def _disks(self) -> list[str]:
        """Return the sizes with the names of their disks, as vda=40G."""
        sizes = self.given["disks"]
        if not sizes:
            return []
        shown = self.vmha.ask("show", "--", self.name)
        if not shown["hardware"]:
            why = shown["hardware_problem"]
            self.vmha.fail(f"the disks of {self.name} are unknown: {why}")
        names = [
            disk["target"]
            for disk in shown["hardware"]["disks"]
            if disk["device"] == "disk" and not disk["is_read_only"]
        ]
        if len(names) != len(sizes):
            self.vmha.fail(
                f"give one size for each disk of {self.name} ({', '.join(names)}), or "
                "first use vmha resize with --new-disk or --remove-disk"
            )
        return [f"{name}={size}" for name, size in zip(names, sizes)]


def main() -> None:
    """Bring the guest into its state."""
    exclusive = [("image", "iso"), *(("definition", name) for name in OF_CREATE)]
    module = AnsibleModule(
        ARGUMENTS, mutually_exclusive=exclusive, supports_check_mode=True
    )
    vmha = Command(module)
    GuestTask(vmha).run()
    vmha.end()


if __name__ == "__main__":
    main()
