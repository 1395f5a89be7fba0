"""The throw-away guest: one boot sector, so that no image has to be downloaded.

Twice a second it reads a count from its disk, adds one, writes it back, and prints
"<AT_BOOT COUNT>" on its serial port. So it shows that it executes, which data it has,
and whether it has booted since. It obeys the power button.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context

DISK_BYTES = 16 * 1024**2
PRINTS_S = 120
LINES = 3  # the first ones may be cut, or left from an earlier reader
_LINE = re.compile(r"<(\d+) (\d+)>")
# 16-bit x86 at 0x7c00. The count is at 0x8000, the boot drive at 0x8200, and the count
# of the boot at 0x8204. The ACPI ports from 0x600 on are where SeaBIOS puts them.
PROGRAM = """
; start: set up the stack, the timer and the power button; read the count
fa                 ; cli
31c0               ; xor ax,ax
8ed8               ; mov ds,ax
8ed0               ; mov ss,ax
bc007c             ; mov sp,0x7c00
fc                 ; cld
88160082           ; mov byte ds:0x8200,dl
66c7062000897c0000 ; mov dword ds:0x20,0x7c89  (tick)
ba0206             ; mov dx,0x602
b80001             ; mov ax,0x100
ef                 ; out dx,ax
b442               ; mov ah,0x42
e86c00             ; call disk
66a10080           ; mov eax,ds:0x8000
66a30482           ; mov ds:0x8204,eax
; again: half a second passes
b90900             ; mov cx,0x9
; wait: then power off if the button was pressed; else count, and print
fb                 ; sti
f4                 ; hlt
e2fc               ; loop wait
fa                 ; cli
0f20c0             ; mov eax,cr0
663500000100       ; xor eax,0x10000
0f22c0             ; mov cr0,eax  (flush the TLB, for a migration without KVM)
ba0006             ; mov dx,0x600
ed                 ; in ax,dx
f6c401             ; test ah,0x1
7537               ; jne off
b442               ; mov ah,0x42
e84200             ; call disk
72dc               ; jb again
66ff060080         ; inc dword ds:0x8000
b443               ; mov ah,0x43
e83600             ; call disk
72d0               ; jb again
b03c               ; mov al,0x3c
e86200             ; call put
66a10482           ; mov eax,ds:0x8204
e84300             ; call number
b020               ; mov al,0x20
e85600             ; call put
66a10080           ; mov eax,ds:0x8000
e83700             ; call number
b03e               ; mov al,0x3e
e84a00             ; call put
b00a               ; mov al,0xa
e84500             ; call put
ebac               ; jmp again
; off: ACPI state S5
ba0406             ; mov dx,0x604
b80020             ; mov ax,0x2000
ef                 ; out dx,ax
eba3               ; jmp again
; tick: the timer's handler; that of the BIOS fails under nested emulation
50                 ; push ax
b020               ; mov al,0x20
e620               ; out 0x20,al
58                 ; pop ax
cf                 ; iret
; disk: read (ah=0x42) or write (ah=0x43) the count, without interrupts
b0ff               ; mov al,0xff
e621               ; out 0x21,al
b000               ; mov al,0x0
bec87c             ; mov si,0x7cc8  (PACKET)
c6440201           ; mov byte [si+0x2],0x1
8a160082           ; mov dl,byte ds:0x8200
9c                 ; pushf
ff1e4c00           ; call dword ds:0x4c
b0fe               ; mov al,0xfe
e621               ; out 0x21,al
c3                 ; ret
; number: print eax in decimal
6631d2             ; xor edx,edx
66b90a000000       ; mov ecx,0xa
66f7f1             ; div ecx
52                 ; push dx
6685c0             ; test eax,eax
7403               ; je digit
e8ebff             ; call number
; digit:
58                 ; pop ax
0430               ; add al,0x30
; put: print al
baf803             ; mov dx,0x3f8
ee                 ; out dx,al
c3                 ; ret
"""
# For the BIOS (Enhanced Disk Drive 3.0): one sector, at 0x8000, the disk's second.
PACKET = "1000 0100 00800000 0100000000000000"


class Count(NamedTuple):
    """What the disk had at the guest's last boot, and what it has now."""

    at_boot: int
    now: int


def image() -> bytes:
    """Return the guest's raw disk."""
    code = "".join(line.partition(";")[0] for line in PROGRAM.splitlines())
    sector = bytes.fromhex(code + PACKET).ljust(510, b"\0") + b"\x55\xaa"
    return sector.ljust(DISK_BYTES, b"\0")


def read(context: Context, node: str, guest: str) -> Count:
    """Wait for the guest's next counts, and return the last; raises AgentError."""
    script = virsh.serial_lines(SYSTEM, guest, LINES, PRINTS_S)
    deadline = context.begin_wait(f"{guest} writes on {node}", PRINTS_S + 30)
    output = context.nodes.run(node, script, deadline)
    counts = [Count(int(boot), int(now)) for boot, now in _LINE.findall(output)]
    if len(counts) < 2 or counts[-1].now == counts[-2].now:
        raise Refused(f"the guest was not seen to write to its disk on {node}")
    return counts[-1]
