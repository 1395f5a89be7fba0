"""The commands of a restore on a ``site.Site``, with what each must leave."""

import json
import os
import sys

from lab.backups.killing import KILLED

RESTORE, REVERT, CONFIRM = (
    ("backup", action, "db1", "--yes") for action in ("restore", "revert", "confirm")
)


def then_and_now(site):
    """Make a copy, let the guest go on, and return its disks at both moments."""
    site.write(0, 1)
    site.back_up()
    then = site.content()
    site.write(1, 2)
    site.starts()
    return then, site.content()


def done(site, *words, **how):
    """Return the answer of a command that succeeds."""
    answer = site.vmha(*words, "--json", **how)
    assert answer.code == 0, answer.said
    return json.loads(answer.out)


def refused(site, *words, **how):
    """Return the reason; the guest has not noticed anything."""
    before = (site.content(), site.state(), site.leftovers())
    answer = site.vmha(*words, **how)
    assert answer.code == 2, answer.said
    assert (site.content(), site.state(), site.leftovers()) == before
    return answer.said


def at(event, end, error=None):
    """Return what kills a command, or raises an error, at the first such effect."""

    def prepare():
        left = [error]

        def hook(name, words):
            if name == event and left and any(end in str(word) for word in words):
                left.pop()
                if error is None:
                    os._exit(KILLED)
                raise error

        sys.addaudithook(hook)

    return prepare


SECOND_DISK = at("os.rename", "vdb.img.vmha-new")
"""The first disk is the copy's by then, and the second one is not."""
BEFORE_THE_START = at("subprocess.Popen", "'--delete-parameter', 'target-role'")


def interrupt(site, prepare, *words):
    """Run a restore, or another command, until it is killed."""
    assert site.vmha(*(words or RESTORE), prepare=prepare).code == KILLED
