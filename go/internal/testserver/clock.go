//go:build unix

package testserver

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/redis/go-redis/v9"
)

// Clock is a wall clock that a test sets for its servers. Their scripts read it, and their keys expire by it.
type Clock struct {
	// micros is in a page that the servers have mapped too.
	micros *atomic.Int64
}

// Set moves the clock to this time, where it stays.
func (c Clock) Set(now time.Time) { c.micros.Store(now.UnixMicro()) }

// clockSource is a library that replaces a server's gettimeofday by a read of the file at PAGE. It also hides
// /proc/cpuinfo. If Valkey 9 finds a steady cycle counter there, it calls gettimeofday only once a millisecond.
const clockSource = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>

int gettimeofday(struct timeval *now, void *zone) {
    static volatile long long *page;
    if (!page) page = mmap(0, 8, PROT_READ, MAP_SHARED, open(PAGE, O_RDONLY), 0);
    long long micros = *page;
    now->tv_sec = micros / 1000000;
    now->tv_usec = micros % 1000000;
    return 0;
}

void *fopen(const char *path, const char *mode) {
    void *(*next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");
    return strcmp(path, "/proc/cpuinfo") ? next(path, mode) : 0;
}

void *fopen64(const char *path, const char *mode) { return fopen(path, mode); }
`

// StartOnClock starts servers that share a [Clock], listen only on their Unix sockets, and end with the test. It calls
// [Missing] without a C compiler, or if the servers do not follow that clock.
func StartOnClock(t *testing.T, count int) (Clock, []*Server) {
	t.Helper()
	page := filepath.Join(t.TempDir(), "page")
	library := filepath.Join(t.TempDir(), "clock.so")
	compiler := exec.Command("cc", "-shared", "-fPIC", "-DPAGE="+strconv.Quote(page), "-o", library, "-x", "c", "-", "-ldl")
	compiler.Stdin = strings.NewReader(clockSource)
	if output, err := compiler.CombinedOutput(); err != nil {
		Missing(t, fmt.Sprintf("a C compiler: %v %s", err, output))
	}
	clock, err := mapClock(page)
	if err != nil {
		t.Fatal(err)
	}
	clock.Set(time.Now())
	t.Setenv("LD_PRELOAD", library)
	var servers []*Server
	for range count {
		servers = append(servers, StartFor(t, "port 0", "hz 1", "loglevel warning"))
	}
	if !clock.isFollowedBy(t, servers[0]) {
		Missing(t, "a server that takes its time from a preloaded gettimeofday, such as Redis 7.0 on Linux")
	}
	return clock, servers
}

func mapClock(path string) (Clock, error) {
	const size = 8
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		return Clock{}, err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return Clock{}, err
	}
	defer file.Close()
	page, err := syscall.Mmap(int(file.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return Clock{}, err
	}
	return Clock{micros: (*atomic.Int64)(unsafe.Pointer(&page[0]))}, nil
}

// isFollowedBy reports whether a server shows each step of the clock at once, in TIME and in a key's TTL. It takes many
// steps, since a server that only sometimes reads the clock would pass one.
func (c Clock) isFollowedBy(t *testing.T, server *Server) bool {
	client := redis.NewClient(&redis.Options{Network: "unix", Addr: server.Socket, ReadTimeout: timeout})
	defer client.Close()
	ctx := t.Context()
	now := time.Now().Truncate(time.Second)
	c.Set(now)
	const steps = 50
	client.Set(ctx, "clock", "", steps*time.Second)
	for left := steps * time.Second; left > 0; left -= time.Second {
		if !client.Time(ctx).Val().Equal(now) || client.PTTL(ctx, "clock").Val() != left {
			return false
		}
		now = now.Add(time.Second)
		c.Set(now)
	}
	return true
}
