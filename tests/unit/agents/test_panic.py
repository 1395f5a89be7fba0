"""Which definitions get a panic device, and what else changes in them."""

from __future__ import annotations

import pytest

from vmha.agents.domainxml import document, halves, panic

GUEST = (
    "<domain type='kvm'><os><type arch='x86_64' machine='q35'>hvm</type></os>"
    "<features><acpi/></features><devices></devices></domain>"
)
ARGUMENT = (
    f"<commandline xmlns='{halves.NAMESPACE}'><arg value='pvpanic'/></commandline>"
)


def changed(old: str, new: str) -> document.Document:
    return document.parse(GUEST.replace(old, new), "test")


@pytest.mark.parametrize(
    ("old", "new", "is_added"),
    [
        ("q35", "pc", True),
        ("q35", "pc-q35-10.0", True),
        ("q35", "pc-i440fx-5.2", True),
        ("q35", "pc-q35-rhel9.2.0", True),
        ("q35", "pc-q35-noble", True),
        ("q35", "pc-i440fx-jammy-hpb", True),
        ("q35", "ubuntu-q35", True),
        ("q35", "pc-q35-focal", False),
        ("q35", "pc-i440fx-5.1", False),
        ("q35", "pc-i440fx-rhel7.6.0", False),
        ("q35", "microvm", False),
        ("x86_64", "aarch64", False),
        ("kvm", "lxc", False),
        ("<acpi/>", "", False),
        ("<devices>", "<devices><tpm/>", False),
        ("<devices>", "<launchSecurity/><devices>", False),
        ("<devices>", "<devices><panic model='hyperv'/>", False),
        ("<devices>", f"{ARGUMENT}<devices>", False),
    ],
)
def test_it_is_added_only_where_that_is_safe(old, new, is_added) -> None:
    guest = changed(old, new)
    assert (not panic.has_device(guest) and not panic.obstacle(guest)) is is_added


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", "preserve"),
        ("<on_crash>destroy</on_crash>", "preserve"),
        ("<on_crash>coredump-restart</on_crash>", "coredump-restart"),
    ],
)
def test_only_the_default_action_is_replaced(before, after) -> None:
    text = panic.with_device(changed("<devices>", f"{before}<devices>")).text
    started = document.parse(text, "test")
    assert started.text_at("on_crash") == after
    assert started.attributes("devices/panic", "model") == ["isa"]


def test_a_guest_in_lockstep_runs_without_it() -> None:
    guest = changed("<devices>", "<devices><panic model='isa'/>")
    assert "<panic" not in halves.primary(guest.text, "/run/monitor")
