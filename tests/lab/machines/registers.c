/* Lets User-mode Linux 6.12 run on a processor with AMX; it is preloaded there.
 *
 * That kernel keeps a process's extended registers in a buffer of a fixed size. The
 * host takes only a whole XSAVE area (xstateregs_set), which AMX makes larger, and
 * shortens one that is too long (ptrace_regset). No program of a machine uses AMX.
 */
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*real)(int, int, void *, void *);
static char area[32768]; /* the machine has one processor */

__attribute__((constructor)) static void find_real(void)
{
    real = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(int request, int pid, void *address, void *data)
{
    if (request != PTRACE_SETREGSET || (int)(long)address != NT_X86_XSTATE)
        return real(request, pid, address, data);
    const struct iovec *given = data;
    struct iovec whole = {area, sizeof area};
    memcpy(area, given->iov_base, given->iov_len);
    return real(request, pid, address, &whole);
}
