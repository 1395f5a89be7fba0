"""What the soak types. A new command that changes a cluster gets a line here."""

from __future__ import annotations

import re

from .node import MOUNT

# {host} is the step's host. {place} are the shape's options for a new guest.
# {folder} is a new one on the guests' storage.
COMMANDS = {
    "create": "vmha create spare --cpu 1 --memory 64M --network none {place} --yes",
    "remove": "vmha remove spare --delete-disks --yes",
    "move": "vmha move {guest} --uncovered --yes",
    "maintain": "vmha maintain {host} --uncovered --yes -- true",
    "resize": "vmha resize {guest} --disk vda=+4M --tolerate 0 --yes",
    "backup": "vmha backup create {guest}",
    "restore": "vmha backup restore {guest} --yes",
    "apply": "vmha apply /var/tmp/changed.yaml --yes",
    "site-move": "vmha site move {guest} --yes",
    "stop": "vmha stop {guest} --yes",
    "power-off": "vmha power-off {guest} --yes",
    "restart": "vmha restart {guest} --yes",
    "snapshot": "vmha snapshot create {guest} soak",
    "clone": "vmha clone {guest} twin --force --yes",
    "rename": "vmha rename before after --yes",
    "storage-move": "vmha move {guest} --storage {folder} --yes",
    "live-restore": "vmha backup restore {guest} --live --yes",
    "set": "vmha set {guest} tags={host} --yes",
    "image": "vmha image add /var/tmp/soak.iso",
    "acceptance": f"vmha acceptance --storage {MOUNT} --json --yes",
}
# The judge holds these to the same rules.
JUDGED_AS = {"live-restore": "restore"}
# The second site has only one node, and the images of a replica cannot be moved.
ONLY_AT_HOME = ("move", "storage-move")
# Before and after a round with a rename; both must succeed.
MAKE_RENAMED = COMMANDS["create"].replace("spare", "before --no-start")
USE_RENAMED = "vmha start after --yes && vmha remove after --delete-disks --yes"
# When the faults have ended, for a guest that the round may have stopped.
START = "vmha start {guest} --yes"
# These run first, and are not killed.
PREPARATIONS = {
    "apply": "vmha edit --print | grep -v guest_overhead_mib | "
    "sed 's/^policy:/&\\n  guest_overhead_mib: {new}/' >/var/tmp/changed.yaml",
    "storage-move": "mkdir -p {folder}",
    "image": "vmha image delete soak.iso --yes || :; "
    "printf %32774s CD001 >/var/tmp/soak.iso; truncate -s 8M /var/tmp/soak.iso",
}
# After the verdict, so that no unfinished work makes the next round's commands refuse.
END_MAINTENANCE = "vmha maintain --undo --yes"
END_ACCEPTANCE = "vmha acceptance --clean-up"
TIDYING = {
    "resize": "vmha resize {guest} --undo --yes",
    "restore": "vmha backup confirm {guest} --yes",
    "snapshot": "vmha snapshot delete {guest} soak",
    "image": "vmha image delete soak.iso --yes",
    "clone": "vmha remove twin --delete-disks --yes",
    "storage-move": "vmha move {guest} --confirm --yes || "
    "vmha move {guest} --abort --yes",
}
# Each needs what the other leaves, so that one is typed before the round if necessary.
OPPOSITES = {"create": "remove", "remove": "create"}
# Only these choose between data. "vmha start" is no decision.
DECISIONS = {
    "restore": r"vmha backup restore {guest}\b[^,;.]*",
    "site-move": r"vmha site move {guest}\b[^,;.]*",
    "site-failover": r"vmha site failover {guest}\b",
    "keep": r"vmha mirror keep {guest} \w+",
}


def is_accepted(answer):
    """Return whether acceptance has passed each step with its guest.

    Its exit code is always 1 here, because the lab's nodes have no audit log.
    """
    steps = (answer or {}).get("steps", [])
    passed = {step["name"] for step in steps if step["result"] == "passed"}
    return {"create", "migrate", "backup", "restore", "move-disk", "clean-up"} <= passed


def decision(guest, answer):
    """Return the kind and the command that status prints for a guest, else None.

    The third value is the site where to type it, None for that of the answer.
    """
    texts = [p["text"] for p in answer["problems"] if guest in p["subjects"]]
    for kind, pattern in DECISIONS.items():
        whole = rf"({pattern.format(guest=guest)})(?: at site (\w+))?"
        if found := re.search(whole, "\n".join(texts)):
            return kind, f"{found[1]} --yes", found[2]
    return None
