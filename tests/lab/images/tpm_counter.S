// A boot sector that counts in its TPM: see tpm_counter.py.
// Sources: TCG's PC Client Platform TPM Profile (CRB), TPM 2.0 Library part 3.
#define CRB 0xfed40000
#define LOCALITY 0x08
#define REQUEST 0x40
#define START 0x4c
#define BUFFER 0x80
#define FOUND 0x600
#define CONFIRMED 0x604
#define ACPI_STATUS 0x600
#define ACPI_ENABLE 0x602
#define ACPI_CONTROL 0x604
#define POWER_BUTTON 0x100
#define OWNER 0x40, 0, 0, 1
#define INDEX 1, 0x50, 0, 0
#define NO_PASSWORD 0, 0, 0, 9, 0x40, 0, 0, 9, 0, 0, 0, 0, 0

    .code16
    .globl _start
_start:
    cli
    xor %ax, %ax
    mov %ax, %ds
    movl $tick, 8 * 4
    lgdt table              // %fs reaches all memory from now on
    mov %cr0, %eax
    inc %ax
    mov %eax, %cr0
    mov $8, %bx
    mov %bx, %fs
    dec %ax
    mov %eax, %cr0
    mov $ACPI_ENABLE, %dx
    mov $POWER_BUTTON, %ax
    out %ax, %dx
    mov $CRB, %ebp
    movl $1, %fs:LOCALITY(%ebp)
    movl $1, %fs:REQUEST(%ebp)
    mov $define, %si        // the BIOS has started the TPM; the index may exist
    call send
    mov $read, %si
    call send
    jnz count
    mov %fs:BUFFER + 16(%ebp), %eax
    mov %eax, FOUND
    mov %eax, value
count:
    incl value
    mov $write, %si
    call send
    jnz 1f
    mov value, %eax
    mov %eax, CONFIRMED
1:  sti
    .rept 4
    hlt
    .endr
    cli
    mov $ACPI_STATUS, %dx
    in %dx, %ax
    test $POWER_BUTTON, %ax
    jz count
    mov $ACPI_CONTROL, %dx
    mov $0x2000, %ax
    out %ax, %dx
    hlt

// Sends the command at %si; sets the zero flag if it has succeeded.
send:
    movzbw 5(%si), %cx
    lea BUFFER(%ebp), %edi
1:  lodsb
    mov %al, %fs:(%edi)
    inc %edi
    loop 1b
    movl $1, %fs:START(%ebp)
2:  sti
    hlt
    cli
    cmpl $0, %fs:START(%ebp)
    jne 2b
    cmpl $0, %fs:BUFFER + 6(%ebp)
    ret

tick:
    mov $0x20, %al
    out %al, $0x20
    iret

define:
    .byte 0x80, 2, 0, 0, 0, read - define, 0, 0, 1, 0x2a, OWNER, NO_PASSWORD
    .byte 0, 0, 0, 14, INDEX, 0, 0x0b, 0, 2, 0, 2, 0, 0, 0, 4
read:
    .byte 0x80, 2, 0, 0, 0, write - read, 0, 0, 1, 0x4e, OWNER, INDEX, NO_PASSWORD
    .byte 0, 4, 0, 0
write:
    .byte 0x80, 2, 0, 0, 0, table - write, 0, 0, 1, 0x37, OWNER, INDEX, NO_PASSWORD
    .byte 0, 4
value:
    .byte 0, 0, 0, 0, 0, 0
table:
    .word 15, table, 0, 0
    .quad 0x008f92000000ffff
    .org 510
    .word 0xaa55
