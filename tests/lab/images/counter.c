/* A guest without an operating system; guest.py says what it does.
 *
 * QEMU starts it in 32-bit protected mode (Multiboot specification 0.6.96, 3.2).
 */

typedef unsigned int word;

enum {
    SERIAL = 0x3f8,
    PM_STATUS = 0x600, PM_ENABLE = 0x602, PM_CONTROL = 0x604, PM_TIMER = 0x608,
    POWER_BUTTON = 1 << 8, SLEEP = 1 << 13,     /* ACPI 6.5, 4.8.3 */
    PM_TIMER_MS = 3580, PM_TIMER_MASK = 0xffffff,
    PIT_DIVISOR = 59659,                        /* 20 interrupts a second */
    FIRST_IRQ = 32,
    MIB = 1 << 20,
    /* As in the Linux guest: a migration without compression has as much to send, and
     * the witness sees a virtual CPU that works as long for each tick. */
    USED_MIB = 48, WORK_MS = 2,
};

__asm__(
    ".align 4\n"
    ".long 0x1badb002, 0, -0x1badb002\n"
    ".globl _start\n"
    "_start: mov $0x400000, %esp; push %ebx; call count\n"
    "timer: push %eax; mov $0x20, %al; out %al, $0x20; pop %eax; iret\n");
extern char timer[];

#define OUT(type, port, value) \
    ({ __asm__ volatile("out %0, %w1" : : "a"((type)(value)), "d"(port)); })
#define IN(type, port) \
    ({ type value; __asm__ volatile("in %w1, %0" : "=a"(value) : "d"(port)); value; })
#define out(port, value) OUT(char, port, value)

static void put(char letter)
{
    while (!(IN(char, SERIAL + 5) & 0x20))
        ;
    out(SERIAL, letter);
}

static void say(const char *text)
{
    while (*text)
        put(*text++);
}

static void say_number(word number, word base)
{
    if (number >= base)
        say_number(number / base, base);
    put("0123456789abcdef"[number % base]);
}

/* The number behind a name in the command line; -1 if the name is not there. */
static int argument(const char *line, const char *name)
{
    for (; *line; line++) {
        int at = 0, number = 0;
        while (name[at] && name[at] == line[at])
            at++;
        if (name[at])
            continue;
        while (line[at] >= '0' && line[at] <= '9')
            number = 10 * number + line[at++] - '0';
        return number;
    }
    return -1;
}

/* One word in each page: QEMU then has to send the whole page. */
static void write_memory(int mib, word value)
{
    for (int at = 0; at < mib * MIB; at += 4096)
        *(volatile word *)(8 * MIB + at) = value;
}

/* Selector 8 is the code segment that QEMU's loader leaves behind. */
static void start_timer(void)
{
    static unsigned long long gates[FIRST_IRQ + 8];
    struct __attribute__((packed)) {
        short limit;
        void *base;
    } table = {sizeof gates - 1, gates};
    unsigned long long at = (word)timer;

    for (int irq = 0; irq < 8; irq++)
        gates[FIRST_IRQ + irq] = (at & 0xffff) | 8 << 16 | 0x8eULL << 40 | at >> 16 << 48;
    /* The interrupt controller (8259) with the timer alone, then the timer (8254). */
    out(0x20, 0x11), out(0x21, FIRST_IRQ), out(0x21, 4), out(0x21, 1), out(0x21, 0xfe);
    out(0x43, 0x34), out(0x40, PIT_DIVISOR), out(0x40, PIT_DIVISOR >> 8);
    __asm__ volatile("lidt %0; sti" : : "m"(table) : "memory");
}

/* Returns the milliseconds that have passed: more than 100 on a busy machine. */
static int pass_a_tenth(void)
{
    word began = IN(word, PM_TIMER);

    while (((IN(word, PM_TIMER) - began) & PM_TIMER_MASK) < WORK_MS * PM_TIMER_MS)
        ;
    __asm__ volatile("hlt; hlt");
    return ((IN(word, PM_TIMER) - began) & PM_TIMER_MASK) / PM_TIMER_MS;
}

void count(const word *multiboot)
{
    const char *line = (const char *)multiboot[4];
    int slow_ms = 1000 * argument(line, "vmha.slow="), is_ending = 0;
    int dirty_mib = argument(line, "vmha.dirty=");
    word boot = __builtin_ia32_rdtsc();

    write_memory(USED_MIB, 1);
    word more = IN(word, PM_TIMER); /* both halves of the boot's id vary by chance */
    if (argument(line, "vmha.deaf") < 0)
        OUT(short, PM_ENABLE, POWER_BUTTON);
    start_timer();
    for (word n = 1;; n++) {
        say("tick "), say_number(boot, 16), say_number(more, 16);
        put(' '), say_number(n, 10), put(' '), say_number(n, 10), say("\r\n");
        if (IN(short, PM_STATUS) & POWER_BUTTON) {
            OUT(short, PM_STATUS, POWER_BUTTON);
            say("power button\r\n");
            is_ending = 1;
        }
        if (is_ending && slow_ms <= 0)
            say("Power down\r\n"), OUT(short, PM_CONTROL, SLEEP);
        if (n % 3 == 0)
            write_memory(dirty_mib, n);
        int passed_ms = pass_a_tenth();
        if (is_ending)
            slow_ms -= passed_ms;
    }
}
