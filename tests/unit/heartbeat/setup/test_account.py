"""vmha's account takes a slot and a name that nobody else has."""

from __future__ import annotations

import re

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.fence.ipmi.diagnoses import CommandRefused
from vmha.heartbeat.setup.account import (
    KINDS,
    Account,
    Own,
    User,
    chosen,
    is_ours,
    new_password,
)

ADMIN = User(2, "ADMIN", True)
DISABLED = User(3, "old", False)
ANONYMOUS = User(3, "", True)
FREE = User(4, "", False)
FREE_OF_HPE = User(4, "(Empty User)", False)
OURS = Own(4, "vmha", 1, 2)


@pytest.mark.parametrize(
    ("users", "expected"),
    [
        ([ADMIN, FREE], (4, "vmha")),
        ([ADMIN, DISABLED, FREE], (4, "vmha")),
        ([ADMIN, ANONYMOUS, FREE], (4, "vmha")),
        ([ADMIN, FREE_OF_HPE], (4, "vmha")),
        ([User(2, "vmha", True), FREE], (4, "vmha2")),
        ([User(2, "vmha", False), User(3, "vmha2", True), FREE], (4, "vmha3")),
    ],
)
def test_only_a_slot_that_nobody_uses_is_taken(
    users: list[User], expected: tuple[int, str]
) -> None:
    assert chosen(users) == expected


def test_a_full_controller_is_left_as_it_is() -> None:
    with pytest.raises(Refused, match="no room"):
        chosen([ADMIN, DISABLED])


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        (User(4, "vmha", True), True),
        (FREE, True),
        (User(4, "backup", True), False),
        (User(4, "", True), False),
        (User(5, "vmha", True), False),
    ],
    ids=["complete", "begun, or reset", "somebody's", "anonymous", "another slot"],
)
def test_a_recorded_slot_is_ours_only_while_nobody_else_has_it(
    found: User, *, expected: bool
) -> None:
    assert is_ours(OURS, [ADMIN, found]) == expected


def test_a_password_has_what_controllers_demand() -> None:
    made = {new_password() for _ in range(50)}
    assert len(made) == 50
    for one in made:
        assert len(one) < 16
        assert all(set(one) & set(kind) for kind in KINDS)


def test_a_password_has_no_run_of_three():
    runs = re.compile(r"(.)\1\1|[a-z]{3}|[0-9]{3}", re.IGNORECASE)
    assert not [one for one in (new_password() for _ in range(500)) if runs.search(one)]


class Strict:
    """A controller with one free slot, which refuses what real ones refuse."""

    def __init__(self):
        self.name, self.password, self.forbidden = bytes(16), b"", b"?"
        self.access, self.is_enabled = 0x0F, False

    def ask(self, function, command, data):
        data = bytes(data)
        if function == 0x0C:
            return bytes([0x11, 192, 0, 2, 11])
        if command == 0x43:
            self.refuse_if(len(data) != 4, 0xC7)
            self.access = data[0] & 0x10 | data[2]
        elif command == 0x45:
            self.refuse_if(not any(data[1:]), 0xCC)
            self.name = data[1:]
        elif command == 0x47 and data[1] == 2:
            self.refuse_if(data[2:].rstrip(b"\0") == self.forbidden, 0xCC)
            self.password = data[2:].rstrip(b"\0")
        elif command == 0x47:
            self.is_enabled = bool(data[1])
        user = bytes([2, 0x40 if self.is_enabled else 0x80, 1, self.access])
        answers = {0x41: b"\x02\x04", 0x42: b"\x01\x04", 0x44: user, 0x46: self.name}
        return answers.get(command, b"")

    def refuse_if(self, is_wrong, code):
        if is_wrong:
            raise CommandRefused("inside", "a command", code)


@pytest.fixture
def bmc():
    return Strict()


@pytest.fixture
def account(bmc, tmp_path):
    return Account(bmc.ask, str(tmp_path / "password"), str(tmp_path / "record"))


def test_a_strict_controller_gets_the_account_and_loses_it(bmc, account, tmp_path):
    assert account.make() == ("192.0.2.11", "vmha")
    assert (bmc.is_enabled, bmc.access) == (True, 0x13)
    assert account.remove()
    assert (bmc.is_enabled, bmc.access) == (False, 0x0F)
    assert not list(tmp_path.iterdir())


def test_a_refused_password_is_replaced_unless_it_is_in_use(bmc, account, tmp_path):
    kept = tmp_path / "password"
    (tmp_path / "record").write_text(
        '{"slot": 2, "username": "vmha", "channel": 1, "access": 2}'
    )
    kept.write_text("aaa\n")
    bmc.forbidden = b"aaa"
    account.make()
    in_use = kept.read_bytes()
    assert in_use == bmc.password + b"\n"
    bmc.forbidden = bmc.password
    with pytest.raises(CommandRefused):
        account.make()
    assert kept.read_bytes() == in_use
