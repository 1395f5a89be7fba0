"""Whether a QEMU lets its virtual CPUs execute, by its own trace.

The thread of a stopped CPU still works for QEMU: it empties its TLB whenever the memory
map changes. At the target of a migration that takes milliseconds, as a guest's own work
does. So processor time alone cannot tell the two apart.

QEMU traces ``vm_state_notify`` before it resumes the CPUs, and after the last one has
stopped (``vm_prepare_start`` and ``do_vm_stop`` in cpus.c).
"""

import re

_NOTICE = re.compile(rb"vm_state_notify running (\d)")


class RunState:
    """Reads the trace that ``lab.images.emulator`` asks for, from a command line."""

    def __init__(self, pid, words):
        trace = dict(zip(words, words[1:])).get("-D")
        self._path = f"/proc/{pid}/root{trace}" if trace else None
        self._known = 0

    def stood_still(self):
        """Return whether the CPUs were stopped all the time since the last call.

        Without a trace that is not known, and the answer is no.
        """
        if self._path is None:
            return False
        try:
            with open(self._path, "rb", buffering=0) as file:
                states = [b"0", *_NOTICE.findall(file.read())]
        except OSError:
            return False
        since, self._known = states[self._known :], len(states) - 1
        return set(since) == {b"0"}
