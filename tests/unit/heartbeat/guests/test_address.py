"""Another address for a guest: what speaks against it, and what the guest runs."""

from __future__ import annotations

import contextlib
import socket
import subprocess
from pathlib import Path

import pytest

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.domain.guest_agent import Failed, GuestAgent
from vmha.heartbeat.guests import address
from vmha.heartbeat.guests.address import Assignment, Exchange

OLD, NEW = "10.0.0.5", "10.0.0.9"
HAS = "1: lo    inet 127.0.0.1/8 scope host lo\\       valid_lft forever preferred_lft"
CARD = (
    f"2: eth0@if3    inet {OLD}/24 brd 10.0.0.255 scope global eth0\\       valid_lft"
)
FOREVER = f"{HAS} forever\n{CARD} forever preferred_lft forever\n"
FILE = "file /etc/NetworkManager/system-connections/Wired connection 1.nmconnection\n"
USED = f"neighbour {NEW} dev eth0 lladdr 52:54:00:00:00:09 REACHABLE\n"
FREE = f"neighbour {NEW} dev eth0 FAILED\n"
OWN = f"2: eth0    inet {NEW}/24 scope global secondary eth0\\       valid_lft "


@pytest.mark.parametrize(
    ("text", "new", "expected"),
    [
        (FOREVER + FILE + FREE, NEW, []),
        (FOREVER + FILE + USED, NEW, ["address-used"]),
        (FOREVER + FILE + OWN + "forever preferred_lft forever", NEW, ["address-used"]),
        # It is about to go after an earlier exchange: this one undoes that.
        (FOREVER + FILE + OWN + "3000sec preferred_lft 0sec", NEW, []),
        (FOREVER, NEW, ["not-configured"]),
        (CARD + " 800sec preferred_lft 800sec\n" + FILE, NEW, ["not-permanent"]),
        (FOREVER + FILE, "10.0.1.9", ["other-network"]),
        (FOREVER + FILE, "10.0.0.255", ["other-network"]),
        (HAS + " forever\n" + FILE, NEW, ["no-address"]),
    ],
)
def test_what_speaks_against_a_new_address_is_found_first(
    text: str, new: str, expected: list[str]
) -> None:
    state = address.read(text)
    assert [one.code for one in address.obstacles("web1", OLD, new, state)] == expected


def test_an_address_that_is_about_to_go_does_not_go_sooner() -> None:
    state = address.read(FOREVER + FILE + OWN + "3000sec preferred_lft 0sec")
    found = address.exchange(OLD, NEW, state, 120, 3600)
    place = Assignment("eth0", 24)
    assert found == Exchange(OLD, NEW, place, state.files, 3000, 3600, is_back=True)
    guest = Guest()
    address.execute(found, guest, lambda one: [one], lambda *_: False)
    assert guest.ran == ["try"]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (
            f"address {OLD}/24\ngateway 10.0.0.1\n",
            f"address {NEW}/24\ngateway 10.0.0.1\n",
        ),
        (f"address1={OLD}/24,10.0.0.1\n", f"address1={NEW}/24,10.0.0.1\n"),
        (f'IPADDR="{OLD}"\n', f'IPADDR="{NEW}"\n'),
        (f"      - {OLD}/24", f"      - {NEW}/24"),
        ("10.0.0.50 110.0.0.5 10.0.0.5.1 10x0.0.5\n",) * 2,
    ],
)
def test_in_a_file_only_this_address_changes(
    before: str, after: str, tmp_path: Path
) -> None:
    file = tmp_path / "Wired connection 1"
    file.write_text(before)
    one = Exchange(OLD, NEW, Assignment("eth0", 24), (str(file),), 1, 1)
    (edit,) = (x for x in one.script(address.KEEP).splitlines() if "sed -E" in x)
    script = f'file="{file}"; {edit}; mv "$file.vmha-new" "$file"'
    subprocess.run(["sh", "-ec", script], check=True)
    assert file.read_text() == after


class Guest(GuestAgent):
    """A guest that notes the scripts it gets, and fails one of them."""

    def __init__(self, fails: str = "", failure: type[Exception] = Failed) -> None:
        self.ran: list[str] = []
        self._fails = fails
        self._failure = failure

    def run(self, script: str) -> str:
        (name,) = (n for n, word in SCRIPTS.items() if word in script)
        self.ran.append(name)
        if name == self._fails:
            raise self._failure("it does not work")
        return ""


WANTED = Exchange(
    OLD, NEW, Assignment("eth0", 24), ("/etc/network/interfaces",), 120, 60
)
SCRIPTS = {"try": "preferred_lft 0\nrouter", "keep": "trap", "drop": "delete"}


@pytest.mark.parametrize(
    ("guest", "answer", "ran"),
    [
        (Guest(), True, ["try", "keep"]),
        (Guest(), False, ["try", "drop"]),
        (Guest(), KeyboardInterrupt, ["try", "drop"]),
        (Guest("drop", Unreachable), False, ["try", "drop"]),  # it goes by itself
        (Guest("try"), True, ["try", "drop"]),
        (Guest("keep"), True, ["try", "keep", "drop"]),
        # It may have been kept, and is then the only one in the configuration.
        (Guest("keep", Unreachable), True, ["try", "keep"]),
        (Guest("keep", Refused), True, ["try", "keep"]),
    ],
)
def test_without_a_confirmation_the_new_address_goes(
    guest: Guest, answer: bool | type[BaseException], ran: list[str]
) -> None:
    def is_confirmed(before: list[str], reached: list[str]) -> bool:
        assert (before, reached) == ([OLD], [NEW])
        if isinstance(answer, bool):
            return answer
        raise answer

    is_kept = False
    with contextlib.suppress(KeyboardInterrupt, AgentError):
        _, is_kept = address.execute(WANTED, guest, lambda one: [one], is_confirmed)
    assert guest.ran == ran
    assert is_kept == (ran == ["try", "keep"] and not guest._fails)


def test_the_sockets_of_the_old_address_are_found_in_the_kernel() -> None:
    class Here(Guest):
        def run(self, script: str) -> str:
            words = ["sh", "-c", f"ip() {{ :; }}; ping() {{ :; }}\n{script}"]
            return subprocess.check_output(words, text=True, timeout=30)

    with socket.create_server(("127.171.5.9", 0)) as server:
        own, port = server.getsockname()
        assert address.look(own, NEW, Here()).ports == (port,)
        assert address.look("127.171.5.8", NEW, Here()).ports == ()
