"""The sentences of ``vmha status`` about guests that ask for somebody. Pure."""

from __future__ import annotations

from typing import TYPE_CHECKING

from vmha.heartbeat.doctor import sizes
from vmha.heartbeat.forecast.notes import listed

if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.heartbeat.doctor.overview import Overview


def of_guests(found: Overview) -> list[str]:
    """Return the problems of guests, the gravest first."""
    down = [(guest.why, guest.name) for guest in found.guests if guest.state == "down"]
    paused = [(one.why, one.name) for one in found.guests if one.state == "paused"]
    said = [
        f"{text} Details: vmha explain GUEST."
        for text in alike(down, "Guest {} is down", "Guests {} are down")
    ]
    said += alike(paused, "Guest {} does not execute", "Guests {} do not execute")
    said += [
        f"Guest {one.guest} could not be thawed after a backup or snapshot, and may be "
        f"unable to write: {one.remedy}."
        for one in found.frozen
    ]
    said += alike(found.banned, "Guest {} is held", "Guests {} are held")
    said += alike(found.restarted, "Guest {} was restarted", "Guests {} were restarted")
    large = [(f"{why}. {sizes.REMEDY}", name) for why, name in found.outgrown]
    wrong = "The forecast does not hold for "
    return said + alike(large, wrong + "guest {}", wrong + "guests {}")


def of_unchecked(found: Overview) -> list[str]:
    """Return a warning about guests that were started without a node's answer."""
    why = (
        "{} did not answer. Test root's access to libvirt there with vmha check; then "
        "crm_resource --refresh --resource GUEST looks for a guest on every node"
    )
    pairs = [(why.format(one.silent), one.guest) for one in found.unchecked]
    how = " started without the check for a second copy"
    return alike(pairs, "Guest {} was" + how, "Guests {} were" + how)


def alike(pairs: Iterable[tuple[str, str]], one: str, many: str) -> list[str]:
    """Return a sentence for each reason, with the names that share it."""
    names: dict[str, list[str]] = {}
    for why, name in pairs:
        names.setdefault(why.rstrip("."), []).append(name)
    return [
        f"{(one if len(of) == 1 else many).format(listed(of))}: {why}."
        for why, of in names.items()
    ]
