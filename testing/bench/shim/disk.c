// A simulated disk, for LD_PRELOAD. On Linux, a server syncs its append-only file with fdatasync.
// Here that call sleeps for DISK_FSYNC_NS, and adds one to the 64-bit number in the file
// DISK_COUNTER.

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static struct timespec fsync_time;
static _Atomic uint64_t *fsyncs;

// Before main, since a server overwrites its environment with its process title.
__attribute__((constructor)) static void set_up(void) {
    const char *nanos = getenv("DISK_FSYNC_NS");
    const char *path = getenv("DISK_COUNTER");
    if (nanos == NULL || path == NULL) {
        abort();
    }
    fsync_time.tv_nsec = atol(nanos);
    int file = open(path, O_RDWR);
    fsyncs = mmap(NULL, sizeof *fsyncs, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (fsyncs == MAP_FAILED) {
        abort();
    }
    close(file);
    // By default, the kernel may add 50 microseconds to each sleep.
    prctl(PR_SET_TIMERSLACK, 1UL);
}

int fdatasync(int file) {
    (void)file;
    atomic_fetch_add(fsyncs, 1);
    struct timespec left = fsync_time;
    while (nanosleep(&left, &left) != 0) {
        if (errno != EINTR) {
            return -1;
        }
    }
    return 0;
}
