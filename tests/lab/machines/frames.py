"""Prints "DEVICE SENDER" for each announcement (RARP) that a tap hands to its guest.

A program for a node: ``python3 frames.py FILE``. QEMU sends such broadcasts from a
guest's card on request, so the guest needs no operating system. A frame that still has
a VLAN tag is not printed: a guest's system ignores it.
"""

import socket
import struct
import sys

EVERY_PROTOCOL = 3
RARP = b"\x80\x35"
SOL_PACKET, PACKET_AUXDATA, HAS_TAG = 263, 8, 0x10  # packet(7)
ANNOUNCE = "virsh qemu-monitor-command --hmp {} announce_self"


def main(path: str) -> None:
    every = socket.htons(EVERY_PROTOCOL)
    listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, every)
    listener.setsockopt(SOL_PACKET, PACKET_AUXDATA, 1)
    with open(path, "a", buffering=1) as log:
        while True:
            frame, details, _, (device, _, direction, *_) = listener.recvmsg(64, 64)
            (status,) = struct.unpack_from("I", details[0][2])
            is_plain = frame[12:14] == RARP and not status & HAS_TAG
            if is_plain and direction == socket.PACKET_OUTGOING:
                log.write(f"{device} {frame[6:12].hex(':')}\n")


if __name__ == "__main__":
    main(sys.argv[1])
