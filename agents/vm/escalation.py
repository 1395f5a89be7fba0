"""When a stop uses force: a pure function of time.

Called by ``stop`` before every step. A guest that can shut down gets nearly all of the
time: a database that is killed has to recover when it starts again. A guest that cannot
shut down is not waited for: libvirt or its emulator does not answer, its storage has
failed, or the monitors have found it hung.

The time for force is short, and sufficient for both of its methods: destroy through
libvirt, which ends an emulator at once unless it hangs, then a kill without libvirt. Of
a stop timeout of 180 s, about 165 s are for the shutdown, 5 s for destroy and 8 s for
the kill.
"""

from __future__ import annotations

from vmha.agents.vm.presence.states import Phase

FORCE_S = 6.0  # for destroy and kill, if the stop has 18 s or more
FORCE_SHARE = 1 / 14  # of a long stop: a large guest takes longer to end
MOST_FORCE_S = 30.0
KILL_SHARE = 0.6  # of the time for force
# libvirt sends SIGKILL after 10 s and waits 30 s more (virProcessKillPainfullyDelay).
# From here on the stop waits for the emulator's end itself, in the process table.
DESTROYS_S = 20.0
LIBVIRT_RETURNS_S = 15.0  # a restarted libvirt answers by then
GUEST_RETURNS_S = 30.0  # storage has switched to another path by then


class Plan:
    """The plan of a stop of ``total_s``; ``force_at_once`` skips the shutdown."""

    __slots__ = ("_at_once", "_guest_s", "_libvirt_s", "force_s", "kill_s")

    def __init__(self, total_s: float, force_at_once: bool) -> None:
        wanted_s = max(FORCE_S, total_s * FORCE_SHARE)
        self.force_s = min(wanted_s, MOST_FORCE_S, total_s / 3)
        self.kill_s = self.force_s * KILL_SHARE
        self._at_once = force_at_once
        self._libvirt_s = min(LIBVIRT_RETURNS_S, total_s / 4)
        self._guest_s = min(GUEST_RETURNS_S, total_s / 3)

    def skip_shutdown(self) -> None:
        """Use force from now on; the times for destroy and kill stay."""
        self._at_once = True

    def phase(
        self,
        remaining_s: float,
        silent_s: float = 0.0,
        frozen_s: float = 0.0,
        forced_s: float = 0.0,
    ) -> Phase:
        """Return the present phase of the stop.

        ``silent_s``: for how long libvirt has not answered. ``frozen_s``: for how long
        a shutdown was tried although the guest or its emulator hangs. ``forced_s``: the
        time since the first destroy.
        """
        if remaining_s <= self.kill_s or forced_s > DESTROYS_S:
            return Phase.KILL
        gave_up = silent_s > self._libvirt_s or frozen_s > self._guest_s
        if self._at_once or gave_up or forced_s or remaining_s <= self.force_s:
            return Phase.FORCE
        return Phase.GRACEFUL
