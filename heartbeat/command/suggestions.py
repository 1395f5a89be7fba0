"""What ``vmha WORD`` answers if there is no such subcommand.

Called by ``main``. A guess from the spelling names only subcommands that change
nothing: "mov" is close to "remove", which stops a guest.
"""

from __future__ import annotations

from difflib import get_close_matches

HARMLESS = (
    *("plan", "whatif", "render", "diff", "import", "list", "show", "storage"),
    *("status", "check", "explain", "history", "sla", "report", "metrics", "alerts"),
    *("networks", "choices", "load"),
)
LEAST_SIMILARITY = 0.7

POWER_OFF = "to switch a guest off at once: vmha power-off GUEST"
ELSEWHERE = {
    "config": "to read or change the cluster file: vmha edit",
    "delete": "to take a guest out of the cluster: vmha remove GUEST",
    "destroy": POWER_OFF,
    "domrename": "to give a guest another name: vmha rename GUEST NAME",
    "drbd": "to see the mirrored disks: vmha mirror",
    "failover": "to read how the second site takes over: vmha site failover --help",
    "images": "to see the ISOs and disk images: vmha image list",
    "kill": POWER_OFF,
    "migrate": "to move a guest: vmha move GUEST NODE",
    "poweroff": POWER_OFF,
    "replica": "to see the replicas at a second site: vmha site",
    "restore": "to read how a backup is restored: vmha backup restore --help",
    "template": "to copy a guest: vmha clone GUEST NAME",
    "upload": "to store an ISO or a disk image: vmha image add FILE",
}
"""Daily tasks that have another name here."""


def unknown(word: str) -> str:
    """Return the sentence for a word that is no subcommand."""
    near = get_close_matches(word, HARMLESS, 1, LEAST_SIMILARITY)
    guess = f"did you mean {near[0]}?" if near else "see vmha --help"
    return f"vmha has no subcommand {word!r}; {ELSEWHERE.get(word, guess)}"
