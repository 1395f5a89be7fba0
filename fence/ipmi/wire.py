"""The messages of IPMI 2.0 on one channel over the network, with pyghmi.

pyghmi provides the messages, the login handshake and the cryptography. Its network code
is not used: it passes replies from a thread through a queue, and notices a reply that
arrives early only at its retry timer, half a second to a second later. This module
sends and receives in the calling thread, so it sees each reply at once.

Methods that override pyghmi's also correct these defects:

- The second login of a process hung, because of a table of logins in progress.
- A restarted login used the same session ID: a late reply looked like a wrong password.
- There were too few retries, too far apart.
- A request after an unanswered one had its sequence number, and could get its answer.
- An embedded answer of a target whose checksum was 0 passed for a mere acknowledgement.

Works with pyghmi 1.5.34, 1.5.70 and 1.6.19. Used by ``session`` only.
"""

from __future__ import annotations

import os
import struct

from pyghmi.ipmi.private import session as pyghmi

from vmha.fence.ipmi import diagnoses
from vmha.fence.ipmi.access import level_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import AgentError
    from vmha.fence.ipmi.access import Access
    from vmha.fence.ipmi.network import Channel, Network
    from vmha.fence.ipmi.pace import Pace
    from vmha.fence.protocol.names import Address

# IPMI 2.0, table 22-20: pyghmi's name for the hash of each suite, and the
# authentication algorithm in the message (table 13-17). Both suites authenticate, sign
# and encrypt with AES.
HASHES = {3: 1, 17: 256}
ALGORITHMS = {3: 1, 17: 3}

KEY_EXCHANGE = ("EXPECTINGRAKP2", "EXPECTINGRAKP4")  # as pyghmi names these states

OPENED_BYTES = 36  # IPMI 2.0, table 13-10
RMCP_PLUS = 0x06  # IPMI 2.0, table 13-8: the authentication type of its packets
APPLICATION = 0x06
SET_PRIVILEGE = 0x3B
CLOSE_SESSION = 0x3C
SEND_MESSAGE = 0x34
IPMB = 0
EMBEDDING_BYTES = 16  # an answer with the target's in it; each has 8 bytes or more

LATER = (0xC0, 0xC3)  # IPMI 2.0, table 5-2: node busy, and command timed out
CAPABILITIES_BYTES = 8  # IPMI 2.0, table 22-15

# IPMI 2.0, table 13-15.
STALE_SESSION = 0x02
WRONG_CODE = 0x0F
MOST_CONFUSED = 5


class Wire(pyghmi.Session):  # type: ignore[misc]
    """pyghmi's protocol on our own channel.

    pyghmi builds and parses the messages, and calls some of the methods below, which
    have its names. Attributes that are not set here belong to pyghmi. ``granted`` is
    the privilege level that the BMC has granted, 0 if it did not report one; ``guid``
    is its identity.
    """

    forbidsock = ()
    lastpayload: Any
    seqlun: int

    def __new__(cls, *_args: object) -> Wire:
        """Make a new object; pyghmi would reuse an existing one."""
        return object.__new__(cls)

    def __init__(
        self,
        access: Access,
        privilege: int,
        address: Address,
        network: Network,
        pace: Pace,
    ) -> None:
        self.suites = list(access.suites)  # the first one is requested
        self.granted = 0
        self.channel: Channel
        self._access = access
        self._address = address
        self._network = network
        self._pace = pace
        self._failure: AgentError | None = None
        self._answer: tuple[int, bytes] | None = None
        self._asked: tuple[int, int] | None = None
        self._resends = 0
        self._restarts = 0
        self._confused = 0
        self._is_opened = False  # the BMC has accepted a cipher suite
        self._abandoned: list[int] = []
        self._resend_at = 0.0
        super().__init__(
            access.host,
            access.username,
            access.password,
            access.port,
            access.key,
            onlogon=_ignore,
            privlevel=privilege,
        )

    # Called by session.

    @property
    def guid(self) -> bytes:
        """Return the GUID of the managed system, as authenticated by RAKP 2."""
        return bytes(self.remoteguid)

    def log_in(self, deadline: Deadline) -> None:
        """Wait for the login that pyghmi has begun; raises a diagnosis."""
        while not self.logged:
            if self._failure:
                raise self._failure
            if deadline.expired():
                raise self._no_answer()
            self._exchange(deadline)

    def take_privilege(self, deadline: Deadline) -> None:
        """Request the privilege level of the login (IPMI 2.0, 22.18).

        The BMC may grant a lower one.
        """
        answer = self.ask(APPLICATION, SET_PRIVILEGE, [self.privlevel], deadline)
        if answer is None:
            raise self._no_answer()
        code, data = answer
        if code:
            label, user = self._access.label, self._access.user
            raise diagnoses.PrivilegeTooLow(label, user, self._wanted)
        self.granted = data[0] & 0x0F if data else 0
        for number in self._abandoned:
            if number != self.sessionid:
                self.send_close(number)

    def ask(
        self,
        netfn: int,
        command: int,
        data: Sequence[int],
        deadline: Deadline,
        once: bool = False,
        target: int | None = None,
    ) -> tuple[int, bytes] | None:
        """Send a request; return its completion code and data, None without an answer.

        The request is repeated until an answer comes, except with ``once``. With a
        ``target`` it is sent to the controller at that IPMB address; raises
        TargetSilent if the BMC cannot forward it.
        """
        self._take_next_number()
        self._answer = self._failure = None
        self._asked = (netfn, command)
        self._restarts = 0
        self.lastpayload = None
        self.request_entry.clear()  # ignore late answers to earlier requests
        self.ipmicallback = self._answered
        bridge = {"addr": target, "channel": IPMB} if target is not None else None
        self._send_ipmi_net_payload(netfn, command, data, 0, bridge, retry=not once)
        return self._wait_for_answer(deadline)

    def _wait_for_answer(self, deadline: Deadline) -> tuple[int, bytes] | None:
        sent_at = self._network.clock()
        while self._answer is None and not deadline.expired():
            self._exchange(deadline)
            if self._failure:
                raise self._failure
        if self._answer is not None:
            self._pace.answered(self._network.clock() - sent_at)
        return self._answer

    def send_close(self, session: int) -> None:
        """Send Close Session once, without waiting for the answer."""
        number = struct.pack("<I", session)
        self._take_next_number()
        self.lastpayload = None
        self._send_ipmi_net_payload(APPLICATION, CLOSE_SESSION, number, retry=False)

    def _take_next_number(self) -> None:
        """Give every request its own sequence number (rqSeq, IPMI 2.0, figure 13-4).

        pyghmi increments it only after an answer. The late answer to an abandoned
        request would then be taken for the answer to the next one.
        """
        self.seqlun = (self.seqlun + 1) & 0x3F

    # One pass of the loop: at most one packet and one repetition.

    def _exchange(self, deadline: Deadline) -> None:
        wait_s = deadline.remaining_s()
        if self.lastpayload:
            wait_s = min(wait_s, self._resend_at - self._network.clock())
        packet = self.channel.receive(max(0.0, wait_s))
        if packet:
            self._process(packet)
        if self.lastpayload and self._network.clock() >= self._resend_at:
            self._resend()

    def _process(self, packet: bytes) -> None:
        """Pass a packet to pyghmi; one that it cannot parse is dropped."""
        if packet[:1] != b"\x06" or packet[2:4] != b"\xff\x07":
            return
        if self.ipmiversion == 2.0 and packet[4:5] != bytes((RMCP_PLUS,)):
            return  # from before the login, or forged: not authenticated
        try:
            self._handle_ipmi_packet(bytearray(packet), qent=(None, None, None))
        except (IndexError, KeyError, TypeError, ValueError, struct.error):
            return

    def _resend(self) -> None:
        """Repeat the last message.

        The two messages of the key exchange are repeated only once, because some BMCs
        derive new keys from a repetition. After that the login starts again with a new
        session ID, so that a late reply to the old one is recognised.
        """
        again = self._resends + 1
        if again > 1 and self.sessioncontext in KEY_EXCHANGE:
            self._restart_login()
            return
        if again > 2 and self.sessioncontext == "OPENSESSION":
            # Some BMCs do not reply to a cipher suite they do not support.
            self.suites.append(self.suites.pop(0))
            self._request_session()
        else:
            self.hasretried = 1
            self.send_payload()
        self._resends = again
        self._schedule_resend()

    def _restart_login(self) -> None:
        """Restart the login; note a session that the BMC may have opened already."""
        if self.sessioncontext == "EXPECTINGRAKP4":
            self._abandoned.append(self.pendingsessionid)
        self._restarts += 1
        self._initsession()
        self.ipmiversion = 2.0  # the BMC has already reported it
        self._request_session()

    def _request_session(self) -> None:
        self.attemptedhash = HASHES[self.suites[0]]
        self._open_rmcpplus_request()

    def _schedule_resend(self) -> None:
        """Set the time of the next repetition, later each time.

        In the key exchange the wait doubles, because some BMCs need a second to compute
        it.
        """
        growth = 2.0 if self.sessioncontext in KEY_EXCHANGE else 1.5
        wait_s = self._pace.wait_s(1.5**self._restarts * growth**self._resends)
        self._resend_at = self._network.clock() + wait_s

    def _answered(self, response: dict[str, Any]) -> None:
        code = int(response["code"])
        data = bytes(response["data"])
        if response["command"] != SEND_MESSAGE:
            self._answer = (code, data)
        elif code:
            self._failure = diagnoses.TargetSilent(self._access.label, code)
        elif len(data) > 7 and (data[1] >> 2, data[5]) == self._awaited():
            self._answer = (data[6], data[7:-1])  # contains the target's whole message

    def _awaited(self) -> tuple[int, int]:
        netfn, command = self._asked or (0, 0)
        return netfn + 1, command

    # Called by pyghmi.

    def _assignsocket(self, **_kwargs: object) -> Channel:
        """Give pyghmi a channel that is connected to the BMC, instead of its thread."""
        try:
            self.channel = self._network.connect(self._address)
        except OSError as error:
            raise diagnoses.NoAnswer(self._access.label) from error
        return self.channel

    def _initsession(self) -> None:
        super()._initsession()
        self.localsid = int.from_bytes(os.urandom(4), "little") >> 2 | 1
        self.remseqnumber = 0
        self.attemptedhash = HASHES[self.suites[0]]

    def _xmit_packet(self, *_args: object, **_kwargs: object) -> None:
        if self.sequencenumber:
            self.sequencenumber += 1
        self._resends = 0
        self._schedule_resend()
        self.channel.send(bytes(self.netpacket))

    def _parse_ipmi_payload(self, payload: bytearray) -> None:
        """Take an answer; within a session it is authenticated by now."""
        entry = (payload[1] >> 2, payload[4] >> 2, payload[5])
        if entry not in self.request_entry:
            # Nobody waits for the answer to ``send_close``, so it is no sign of a copy.
            is_copy = payload[5] != CLOSE_SESSION
            if self.logged and is_copy and self._pace.answered_again():
                self._schedule_resend()
        elif payload[5] == SEND_MESSAGE and len(payload) >= EMBEDDING_BYTES:
            self.request_entry.remove(entry)
            self._parse_payload(payload)
        else:
            super()._parse_ipmi_payload(payload)

    def _req_priv_level(self) -> None:
        """Note that the login is complete; ``take_privilege`` does the rest."""
        self.logged = 1
        self.logging = False

    def onlogon(self, parameter: dict[str, str]) -> None:
        """Note the reason if pyghmi itself rejects the login."""
        if self.sessioncontext == "FAILED":
            user = self._access.user
            self._failure = diagnoses.WrongPassword(self._access.label, user)
        elif self.sessioncontext == "EXPECTINGRAKP4":
            self._failure = diagnoses.WrongKey(self._access.label)
        elif "error" in parameter:
            self._failure = diagnoses.LoginRefused(self._access.label, "login", 0xFF)

    def _got_channel_auth_cap(self, response: dict[str, Any]) -> None:
        """Continue only with IPMI 2.0 (table 22-15); pyghmi does not support 1.5."""
        code = response["code"]
        data = response["data"]
        label = self._access.label
        if code in LATER:
            self._failure = diagnoses.Busy(label, f"completion code 0x{code:02x}")
        elif not code and len(data) < CAPABILITIES_BYTES:
            what = f"capabilities with {len(data)} bytes instead of 8"
            self._failure = diagnoses.Unintelligible(label, what)
        elif code or not (data[1] & 0x80 and data[3] & 0x02):
            self._failure = diagnoses.OldProtocol(label)
        else:
            super()._got_channel_auth_cap(response)

    def _got_rmcp_response(self, data: bytearray) -> None:
        """Check Open Session Response and its cipher suite (IPMI 2.0, table 13-10)."""
        if self.sessioncontext != "OPENSESSION" or self._is_stale(data):
            return
        if data[1] == 0 and len(data) < OPENED_BYTES:
            return
        chosen = data[16] & 0x3F if data[1] == 0 else None
        if data[1] in (0x04, 0x05, 0x10, 0x11) or (
            data[1] == 0 and chosen != ALGORITHMS[self.suites[0]]
        ):
            self._try_next_suite()
        elif data[1]:
            self._failure = self._refusal("the session request", data[1])
        else:
            self._is_opened = True
            super()._got_rmcp_response(data)

    def _try_next_suite(self) -> None:
        if len(self.suites) > 1:
            del self.suites[0]
            self._request_session()
            return
        names = " and ".join(str(suite) for suite in self._access.suites)
        self._failure = diagnoses.SuiteRefused(self._access.label, names)

    def _got_rakp2(self, data: bytearray) -> None:
        """Check the status of RAKP 2 (IPMI 2.0, table 13-12)."""
        if self.sessioncontext != "EXPECTINGRAKP2" or self._is_stale(data):
            return
        if data[1] not in (0, STALE_SESSION):
            self._failure = self._refusal("RAKP 2", data[1])
            return
        super()._got_rakp2(data)

    def _got_rakp4(self, data: bytearray) -> None:
        """Check the status of RAKP 4 (IPMI 2.0, table 13-14).

        RAKP 2 has proven that the BMC has our password. If it then rejects our code, or
        does not know this login, it has received a message twice.
        """
        if self.sessioncontext != "EXPECTINGRAKP4" or self._is_stale(data):
            return
        if data[1] in (STALE_SESSION, WRONG_CODE) and self._confused < MOST_CONFUSED:
            self._confused += 1
            self._restart_login()
        elif data[1]:
            self._failure = self._refusal("RAKP 4", data[1])
        else:
            super()._got_rakp4(data)

    def _is_stale(self, data: bytearray) -> bool:
        """Return whether a login message answers an earlier one than our last.

        A refusal may have no session ID, or zero.
        """
        number = int.from_bytes(data[4:8], "little")
        return data[0] != self.rmcptag or number not in (0, self.localsid)

    def _refusal(self, stage: str, status: int) -> AgentError:
        label, user = self._access.label, self._access.user
        return diagnoses.refused_login(label, user, stage, status, self._wanted)

    def _no_answer(self) -> AgentError:
        """Return the error for a login that was not answered completely."""
        label, user = self._access.label, self._access.user
        if self._is_opened:
            what = f"the login of user {user!r}"
            return diagnoses.LoginUnanswered(label, what, "username and password")
        if self.ipmiversion == 2.0:
            what = "the request for a cipher suite"
            return diagnoses.LoginUnanswered(label, what, "the parameter cipher")
        closed = self.channel.is_refused
        return (diagnoses.PortClosed if closed else diagnoses.NoAnswer)(label)

    @property
    def _wanted(self) -> str:
        return f"the privilege {level_name(self.privlevel)}"


def _ignore(_parameter: object) -> None:
    """Do nothing; with a callback, pyghmi's constructor does not wait for the login."""
