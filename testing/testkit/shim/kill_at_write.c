/* A preload library that kills the process before its Nth change of a file, where N is the value
 * of KILL_AT_WRITE. These are the calls by which SQLite changes a database and its journal. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <fcntl.h>
#include <unistd.h>

static void count(void) {
    static int writes;
    if (__atomic_add_fetch(&writes, 1, __ATOMIC_SEQ_CST) == atoi(getenv("KILL_AT_WRITE"))) {
        kill(getpid(), SIGKILL);
        for (;;) pause();
    }
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off64_t offset) {
    count();
    return syscall(SYS_pwrite64, fd, bytes, length, offset);
}

int ftruncate64(int fd, off64_t length) {
    count();
    return syscall(SYS_ftruncate, fd, length);
}

int fsync(int fd) {
    count();
    return syscall(SYS_fsync, fd);
}

int fdatasync(int fd) {
    count();
    return syscall(SYS_fdatasync, fd);
}

int unlink(const char *path) {
    count();
    return syscall(SYS_unlinkat, AT_FDCWD, path, 0);
}
