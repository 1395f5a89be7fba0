/* Gives a node a wall clock of its own, through /etc/ld.so.preload: a time namespace
 * has none. The file OFFSET holds the seconds to add, and may change at any moment.
 * The times of files stay true, as on a file server.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define REAL(name) \
    static __typeof__(name) *real; \
    if (!real) \
        real = dlsym(RTLD_NEXT, #name)

static const long none;
static const volatile long *offset = &none;

__attribute__((constructor)) static void map_offset(void)
{
    int file = open(OFFSET, O_RDONLY);
    void *mapped = mmap(NULL, sizeof(long), PROT_READ, MAP_SHARED, file, 0);

    if (mapped != MAP_FAILED)
        offset = mapped;
    close(file);
    errno = 0;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    REAL(clock_gettime);
    int result = real(clock, now);

    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
        now->tv_sec += *offset;
    return result;
}

int gettimeofday(struct timeval *now, void *zone)
{
    REAL(gettimeofday);
    int result = real(now, zone);

    now->tv_sec += *offset;
    return result;
}

time_t time(time_t *copy)
{
    REAL(time);
    time_t now = real(NULL) + *offset;

    if (copy)
        *copy = now;
    return now;
}

/* The kernel waits by the true clock. No monotonic time is as large as a date. */
static struct timespec true_end(struct timespec end)
{
    if (end.tv_sec > 1000000000)
        end.tv_sec -= *offset;
    return end;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                           const struct timespec *end)
{
    REAL(pthread_cond_timedwait);
    struct timespec own = true_end(*end);

    return real(condition, mutex, &own);
}

int sem_timedwait(sem_t *semaphore, const struct timespec *end)
{
    REAL(sem_timedwait);
    struct timespec own = true_end(*end);

    return real(semaphore, &own);
}
