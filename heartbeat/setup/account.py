"""vmha's own account for fencing on the management controller of this machine.

Called by ``vmha node-account`` on each node during a set-up. The controller is asked
from the inside, so no login is needed. A slot that anybody else uses is never changed:
a record says which one is ours. It is written first, so an interrupted run is continued
by the next one, and ``remove`` finds what there is to remove.
"""

from __future__ import annotations

import os
import secrets
import string
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import durable
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import read_text, write_atomically
from vmha.fence.ipmi.access import OPERATOR
from vmha.fence.ipmi.diagnoses import CommandRefused
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    # Network function, command, data; returns the answer, raises CommandRefused.
    Ask = Callable[[int, int, Sequence[int]], bytes]

RECORD = "/var/lib/vmha/account.json"
USERNAME = "vmha"
READS_S = 10.0

# IPMI 2.0, tables 22-25 to 22-34 and 23-4.
APPLICATION, TRANSPORT = 0x06, 0x0C
SET_CHANNEL_ACCESS, GET_CHANNEL_ACCESS, GET_CHANNEL_INFO = 0x40, 0x41, 0x42
SET_USER_ACCESS, GET_USER_ACCESS = 0x43, 0x44
SET_USER_NAME, GET_USER_NAME, SET_USER_PASSWORD = 0x45, 0x46, 0x47
GET_LAN_PARAMETERS, IP_ADDRESS = 0x02, 3
CHANNELS = range(1, 0x0C)
LAN_MEDIUM = 4
STORED, PRESENT = 0x40, 0x80
MODE, OTHER_BITS, ALWAYS, SHARED = 0x07, 0x38, 2, 3
CHANGE_BITS, MESSAGES = 0x80, 0x10
SIX_BITS, LEVEL, NO_ACCESS = 0x3F, 0x0F, 0x0F
STATUS, DISABLED = 0xC0, 0x80
DISABLE, ENABLE, SET = 0, 1, 2
NAME_BYTES = PASSWORD_BYTES = 16
INVALID_FIELD = 0xCC

# The last byte of Set User Access is optional, but Quanta's and Intel's boards need it.
ANY_SESSIONS = 0

# Every controller stores 16 bytes, but some need the last one for a NUL. Many want a
# character of each kind.
PASSWORD_LENGTH = 15
KINDS = (string.ascii_lowercase, string.ascii_uppercase, string.digits, "-_.+")


class Lan(NamedTuple):
    """The controller's network: IPMI's channel number, address, access byte."""

    channel: int
    address: str
    access: int


class User(NamedTuple):
    """A slot for a user; ``can_log_in`` unless the controller excludes it."""

    slot: int
    name: str
    can_log_in: bool


class Own(NamedTuple):
    """The account of ours; ``access`` was that of the channel before."""

    slot: int
    username: str
    channel: int
    access: int


FORMAT = Record("account", Own)


class Account:
    """The account of this node ``name``; methods raise Refused and OSError.

    ``password_file`` is where the fence device of the node looks for the password.
    """

    def __init__(self, ask: Ask, password_file: str, record: str = RECORD) -> None:
        self._ask = ask
        self._password_file = password_file
        self._record = record

    def make(self) -> tuple[str, str]:
        """Make or complete the account; return the controller's address and its name.

        The user is enabled last: until then nobody can log in with it.
        """
        lan = self._lan()
        own, users = FORMAT.load(self._record), self._users(lan.channel)
        if own is None and os.path.exists(self._password_file):
            raise Refused(
                f"{self._password_file} exists, and vmha did not make its account: "
                "name the account in a file for --controllers, or delete that file"
            )
        if own is None or not is_ours(own, users):
            own = Own(*chosen(users), lan.channel, lan.access)
            durable.make_folders(os.path.dirname(self._record))
            FORMAT.save(self._record, own)
        user = next(one for one in users if one.slot == own.slot)
        if user.name != own.username:
            self._set(SET_USER_NAME, own.slot, *padded(own.username))
        self._set_password(user)
        bits = CHANGE_BITS | MESSAGES | lan.channel
        self._set(SET_USER_ACCESS, bits, own.slot, OPERATOR, ANY_SESSIONS)
        if lan.access & MODE not in (ALWAYS, SHARED):
            self._allow(lan.channel, lan.access & OTHER_BITS | ALWAYS)
        self._switch(own.slot, ENABLE)
        return lan.address, own.username

    def remove(self) -> bool:
        """Delete the account; return False if there is none of ours."""
        own = FORMAT.load(self._record)
        if own is None:
            return False
        users = self._users(own.channel)
        if (own.slot, own.username) in {(user.slot, user.name) for user in users}:
            self._switch(own.slot, DISABLE)
            bits = CHANGE_BITS | own.channel
            self._set(SET_USER_ACCESS, bits, own.slot, NO_ACCESS, ANY_SESSIONS)
            # Many refuse an empty name; disabled and without access is enough.
            with suppress(CommandRefused):
                self._set(SET_USER_NAME, own.slot, *padded(""))
        if own.access & MODE not in (ALWAYS, SHARED):
            self._allow(own.channel, own.access & (OTHER_BITS | MODE))
        if os.path.exists(self._password_file):
            os.unlink(self._password_file)
        os.unlink(self._record)
        return True

    def _set(self, command: int, *data: int) -> None:
        self._ask(APPLICATION, command, data)

    def _set_password(self, user: User) -> None:
        """Set the password of the file; replace one that the controller's rules forbid.

        That of a working account stays: the other nodes fence with it.
        """
        try:
            self._set(SET_USER_PASSWORD, user.slot, SET, *padded(self._password()))
        except CommandRefused as error:
            if error.code != INVALID_FIELD or user.can_log_in:
                raise
            os.unlink(self._password_file)
            self._set(SET_USER_PASSWORD, user.slot, SET, *padded(self._password()))

    def _switch(self, slot: int, order: int) -> None:
        """Enable or disable a user; some controllers refuse what is so already."""
        try:
            self._set(SET_USER_PASSWORD, slot, order, *padded(""))
        except CommandRefused as error:
            if error.code != INVALID_FIELD:
                raise

    def _allow(self, channel: int, access: int) -> None:
        """Set how the channel can be used, now and after a restart of the BMC."""
        for which in (STORED, PRESENT):
            self._set(SET_CHANNEL_ACCESS, channel, which | access, 0)

    def _lan(self) -> Lan:
        """Return the first channel with an address, which is that of ipmitool too."""
        for channel in CHANNELS:
            try:
                info = self._ask(APPLICATION, GET_CHANNEL_INFO, (channel,))
                if info[1] & ~PRESENT != LAN_MEDIUM:
                    continue
                wanted = (channel, IP_ADDRESS, 0, 0)
                answer = self._ask(TRANSPORT, GET_LAN_PARAMETERS, wanted)
            except CommandRefused:  # there is no such channel, or it is not in use
                continue
            if any(answer[1:5]):
                address = ".".join(str(byte) for byte in answer[1:5])
                question = (channel, PRESENT)
                access = self._ask(APPLICATION, GET_CHANNEL_ACCESS, question)[0]
                return Lan(channel, address, access)
        raise Refused(
            "the management controller has no IPv4 address: set one in the firmware "
            "setup"
        )

    def _users(self, channel: int) -> list[User]:
        """Return all slots but those whose names are fixed, and the anonymous first."""
        slot = 1
        last = 1
        found = []
        while slot <= last:
            access = self._ask(APPLICATION, GET_USER_ACCESS, (channel, slot))
            last = access[0] & SIX_BITS
            if slot > max(1, access[2] & SIX_BITS):
                is_on = access[1] & STATUS != DISABLED and access[3] & MESSAGES
                can = bool(is_on and 0 < access[3] & LEVEL < NO_ACCESS)
                found.append(User(slot, self._name(slot), can))
            slot += 1
        return found

    def _name(self, slot: int) -> str:
        try:
            answer = self._ask(APPLICATION, GET_USER_NAME, (slot,))
        except CommandRefused as error:
            if error.code != INVALID_FIELD:  # some say so of a slot without a user
                raise
            return ""
        return answer.partition(b"\0")[0].decode(errors="replace").strip()

    def _password(self) -> str:
        """Return the password in the file, after writing a new one if there is none."""
        if not os.path.exists(self._password_file):
            self._write(self._password_file, f"{new_password()}\n")
        return read_text(self._password_file, Deadline(READS_S)).rstrip("\n")

    def _write(self, path: str, text: str) -> None:
        durable.make_folders(os.path.dirname(path))
        write_atomically(path, text)


def is_ours(own: Own, users: Sequence[User]) -> bool:
    """Return whether the recorded slot is still ours, or free for us again.

    The controller may have been reset or replaced, and somebody may have used the slot.
    """
    return any(
        user.slot == own.slot and (user.name == own.username or is_free(user))
        for user in users
    )


def is_free(user: User) -> bool:
    """Return whether nobody uses a slot.

    One without a name can be for anonymous logins. HPE's controllers give all free ones
    the same name.
    """
    return user.name in ("", "(Empty User)") and not user.can_log_in


def chosen(users: Sequence[User]) -> tuple[int, str]:
    """Return a free slot and a name that nobody has; raises Refused if all are used."""
    slot = next((user.slot for user in users if is_free(user)), None)
    if slot is None:
        raise Refused(
            "the management controller has no room for another user: delete one, or "
            "name an account in a file for --controllers"
        )
    names = {user.name for user in users}
    numbers = ("", *map(str, range(2, len(users) + 2)))
    return slot, next(
        name for name in (f"{USERNAME}{n}" for n in numbers) if name not in names
    )


def new_password() -> str:
    """Return a random password of about 75 bits.

    Every third character is no letter. So it has no run such as aaa, abc or 123, which
    the rules of some controllers forbid (Lenovo XCC).
    """
    letters, others = "".join(KINDS[:2]), "".join(KINDS[2:])
    places = (letters, letters, others) * (PASSWORD_LENGTH // 3)
    while True:
        made = "".join(map(secrets.choice, places))
        if all(set(made) & set(kind) for kind in KINDS):
            return made


def padded(text: str) -> bytes:
    """Return a name or password as IPMI stores it."""
    return text.encode().ljust(NAME_BYTES, b"\0")
