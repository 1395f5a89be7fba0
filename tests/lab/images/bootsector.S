/* A guest that is one boot sector; bootsector.py says what it does.
 *
 * It reads and writes its disk through the BIOS (Enhanced Disk Drive 3.0, functions 42h
 * and 43h). The ACPI ports are where SeaBIOS puts them, as in counter.c.
 */
        .code16
        .set COUNT, 0x8000              /* the disk's second sector */
        .set TYPED, COUNT + 4           /* a length, then the keys */
        .set TIMER, 8
        .set PIC_COMMAND, 0x20
        .set END_OF_INTERRUPT, 0x20
        .set PIC_MASK, 0x21
        .set SERIAL, 0x3f8
        .set PM_STATUS, 0x600
        .set PM_ENABLE, 0x602
        .set PM_CONTROL, 0x604
        .set POWER_BUTTON, 1 << 8
        .set SLEEP, 1 << 13
        .set WRITE_PROTECT, 1 << 16

        .globl _start
_start: cli
        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %ss
        mov $0x7c00, %sp
        mov %dl, drive
#ifndef KEYS
        movl $tick, TIMER * 4
#endif
        mov $PM_ENABLE, %dx
        mov $POWER_BUTTON, %ax
        out %ax, %dx
        mov $0x4200, %ax
        mov $found, %di
        call transfer

second: mov $18, %cx                    /* the BIOS's timer has 18.2 Hz */
1:      sti
        hlt
#ifdef KEYS
2:      mov $1, %ah                     /* is a key waiting? */
        int $0x16
        jz 3f
        xor %ah, %ah
        int $0x16
        movzbw TYPED, %bx
        mov %al, TYPED + 1(%bx)
        incb TYPED
        mov $0x0e, %ah
        int $0x10
        jmp 2b
3:
#endif
        loop 1b
        mov $PM_STATUS, %dx
        in %dx, %ax
        test $POWER_BUTTON, %ax
        jnz off
#ifdef BLOCKS
        mov %cr0, %eax                  /* empty the TLB: see bootsector.py */
        xor $WRITE_PROTECT, %eax
        mov %eax, %cr0
#endif
        incl COUNT
#ifdef BLOCKS
        mov COUNT, %eax
        lea 2048(,%eax,8), %eax         /* 4 KiB for each count, behind the first MiB */
        mov %eax, packet + 8
        mov $0x4300, %ax
        mov $block, %di
        call transfer
        movl $1, packet + 8
#endif
        mov $0x4300, %ax
        mov $wrote, %di
        call transfer
        jmp second

off:    mov $button, %si
        call say
        mov $PM_CONTROL, %dx
        mov $SLEEP, %ax
        out %ax, %dx
1:      hlt
        jmp 1b

/* Unlike the BIOS's handler, this one may be entered twice: see bootsector.py. */
tick:   push %ax
        mov $END_OF_INTERRUPT, %al
        out %al, $PIC_COMMAND
        pop %ax
        iret

/* Read or write (AX) the count; then say the word at DI, or "failed", and the count. */
transfer:
        push %di
        mov $packet, %si
        movw $1, 2(%si)
        mov drive, %dl
        push %ax                        /* see bootsector.py: no interrupt meanwhile */
        mov $0xff, %al
        out %al, $PIC_MASK
        pop %ax
        cli
        pushf
        lcall *0x13 * 4
        mov $0xfe, %al                  /* the timer alone */
#ifdef KEYS
        mov $0xfc, %al
#endif
        out %al, $PIC_MASK
        pop %si
        jnc 1f
        mov $failed, %si
1:      call say
        mov COUNT, %eax
        call number
        mov $end, %si
say:    lodsb
        test %al, %al
        jz 1f
        call put
        jmp say
1:      ret

number: xor %edx, %edx
        mov $10, %ecx
        div %ecx
        push %dx
        test %eax, %eax
        jz 1f
        call number
1:      pop %ax
        add $'0', %al
put:    push %ax
        mov $SERIAL + 5, %dx
1:      in %dx, %al
        test $0x20, %al
        jz 1b
        pop %ax
        mov $SERIAL, %dx
        out %al, %dx
        ret

packet: .word 16, 1, COUNT, 0
        .quad 1
drive:  .byte 0
#ifdef BLOCKS
block:  .asciz "block "
#endif
found:  .asciz "found "
wrote:  .asciz "wrote "
failed: .asciz "failed "
button: .ascii "power button"
end:    .asciz ".\r\n"
        .org 510
        .word 0xaa55
