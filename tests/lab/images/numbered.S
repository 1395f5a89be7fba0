/* A guest that is one boot sector; numbered.py says what it does, and defines FIRST,
 * LANES, LANE, LANE_BITS, PAUSE and DISKS.
 * The BIOS calls and the ports are those of bootsector.S.
 */
        .code16
        .set BLOCK, 0x8000
        .set READ, 0x4200
        .set WRITE, 0x4300
        .set VDA, 0x80
        .set VDB, VDA + DISKS - 1
        .set SERIAL, 0x3f8
        .set PM_STATUS, 0x600
        .set PM_ENABLE, 0x602
        .set PM_CONTROL, 0x604
        .set POWER_BUTTON, 1 << 8
        .set SLEEP, 1 << 13

        .globl _start
_start: xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $0x7c00, %sp
        rdtsc
        mov %eax, boot
        mov $PM_ENABLE, %dx
        mov $POWER_BUTTON, %ax
        out %ax, %dx

        xor %ebp, %ebp                  /* the number; bisect for the last one on vdb */
        mov $LANES * LANE / 2, %edi
1:      xor %edi, %ebp
        mov $READ, %ax
        mov $VDB, %bl
        call transfer
        cmp BLOCK, %ebp
        je 2f
        xor %edi, %ebp
2:      shr %edi
        jnz 1b
        mov $found, %si
        call say
        call last

next:   sti
        .rept PAUSE
        hlt
        .endr
        mov $PM_STATUS, %dx
        in %dx, %ax
        test $POWER_BUTTON, %ax
        jnz off
        inc %ebp
#ifndef IDLE
        mov %ebp, %eax
        mov $BLOCK, %di
        mov $128, %cx
        rep stosl
        mov $WRITE, %ax
        mov $VDA, %bl
        call transfer
        mov $VDB, %bl
        call transfer
#endif
        mov $tick, %si
        call say
        mov boot, %eax
        call number
        call count
        call last
        jmp next

/* Read or write (AX) the block EBP of the disk BL. */
transfer:
        pushal
        mov %ebp, %ecx
        and $LANES - 1, %ecx
        imul $LANE, %ecx
        shr $LANE_BITS, %ebp
        lea FIRST(%ecx, %ebp), %ecx
        mov $packet, %si
        mov %ecx, 8(%si)
        mov %bl, %dl
        int $0x13
        popal
        jc 1f
        ret
1:      mov $failed, %si
        call say
        call last
off:    mov $PM_CONTROL, %dx
        mov $SLEEP, %ax
        out %ax, %dx
1:      hlt
        jmp 1b

last:   call count
        mov $end, %si
say:    lodsb
        test %al, %al
        jz 1f
        call put
        jmp say
1:      ret

count:  mov $' ', %al
        call put
        mov %ebp, %eax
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

packet: .word 16, 1, BLOCK, 0
        .quad 0
boot:   .long 0
found:  .asciz "\r\nfound"
tick:   .asciz "tick "
failed: .asciz "failed"
end:    .asciz "\r\n"
        .org 510
        .word 0xaa55
