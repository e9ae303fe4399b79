package tenure

// The real servers of a plan, whose clock is the virtual one, and what the rules know of their keys.
//
// A primary's replica is a copy in its database 1, which is made when the replica begins to lag. Real replication
// stays with the runs under faults.

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"example.com/tenure/internal/testserver"
	"example.com/tenure/internal/wire"
)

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
    *now = (struct timeval){micros / 1000000, micros % 1000000};
    return 0;
}

void *fopen64(const char *path, const char *mode) {
    void *(*next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen64");
    return strcmp(path, "/proc/cpuinfo") ? next(path, mode) : 0;
}`

// preloadClock lets the test's further servers read the returned number as their wall clock, in microseconds.
func preloadClock(t *testing.T) *atomic.Int64 {
	page := must(os.Create(filepath.Join(t.TempDir(), "clock")))
	defer page.Close()
	must(0, page.Truncate(8))
	library := page.Name() + ".so"
	compiler := exec.Command("cc", "-shared", "-fPIC", "-DPAGE="+strconv.Quote(page.Name()), "-o", library, "-x", "c", "-", "-ldl")
	compiler.Stdin = strings.NewReader(clockSource)
	if output, err := compiler.CombinedOutput(); err != nil {
		testserver.Missing(t, fmt.Sprintf("a C compiler: %v %s", err, output))
	}
	t.Setenv("LD_PRELOAD", library)
	mapped := must(syscall.Mmap(int(page.Fd()), 0, 8, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
	return (*atomic.Int64)(unsafe.Pointer(&mapped[0]))
}

// planLab has the servers that all plans of a test use.
type planLab []labServer

type labServer struct {
	clock  *atomic.Int64
	socket string
	// admin is a connection without faults.
	admin *bufio.ReadWriter
}

func newPlanLab(t *testing.T) (l planLab) {
	clock := preloadClock(t)
	for range 5 {
		clock.Store(planEpoch.UnixMicro())
		socket := testserver.StartFor(t, "port 0", "hz 1", "loglevel warning").Socket
		admin := must(net.Dial("unix", socket))
		t.Cleanup(func() { admin.Close() })
		l = append(l, labServer{clock, socket, bufio.NewReadWriter(bufio.NewReader(admin), bufio.NewWriter(admin))})
	}
	// Take many steps, since a server that only sometimes reads the clock would follow one.
	for range 50 {
		if seconds := clock.Add(1e6) / 1e6; l[0].send("time")[0] != fmt.Sprint(seconds) {
			testserver.Missing(t, "a server that takes its time from a preloaded gettimeofday, such as Redis 7.0 on Linux")
		}
	}
	return l
}

// send runs a command, and returns the strings of its reply.
func (s labServer) send(words ...any) []string {
	must(s.admin.WriteString(encode(words)))
	must(0, s.admin.Flush())
	var reply frame
	must(0, reply.read(s.admin.Reader))
	if reply.raw[0] == '-' {
		panic(string(reply.raw))
	}
	return reply.words
}

// planEpoch is the servers' time when a plan begins. A bubble's own date would give fencing tokens of an unusual length,
// for which the scripts take no shortcuts.
var planEpoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type planServer struct {
	labServer
	run   *planRun
	index int
	// locks is the state after the last script.
	locks lockStates
	// replica is the state at the replica while that lags, and otherwise nil.
	replica *lockStates
	// failovers counts the promotions of the replica.
	failovers int
	// These are the ends of faults.
	fullUntil, refusingUntil, demotedUntil time.Duration
}

// lockStates has, for each key, when each lock token stops holding the lock or its share, or else isQueued.
type lockStates [len(planKeys)]map[string]time.Duration

const isQueued time.Duration = -1

// newServer empties a server, and does what `tenure init` does.
func (l planLab) newServer(r *planRun, index int) *planServer {
	s := &planServer{labServer: l[index], run: r, index: index}
	s.do("flushall")
	s.do("set", wire.MarkerKey, openMarkerFor(0, s.do("info", "server", "replication")[0]))
	return s
}

// setClock must precede each command.
func (s *planServer) setClock() { s.clock.Store(planEpoch.Add(s.run.now()).UnixMicro()) }

func (s *planServer) do(words ...any) []string {
	s.setClock()
	return s.send(words...)
}

// observeScript returns a triple for each holder and waiter: the key's index, the lock token or the queue entry, and
// the holder's last millisecond. A share counts only while its group has the key.
const observeScript = `
local found = {}
local function add(index, name, last)
  found[#found + 1] = tostring(index - 1)
  found[#found + 1] = name
  found[#found + 1] = last and string.format('%.0f', last) or ''
end
for i, key in ipairs(KEYS) do
  local value = redis.call('GET', key)
  local last = redis.call('PEXPIRETIME', key)
  if value then add(i, value, last) end
  if value == ARGV[1] then
    local shares = redis.call('ZRANGEBYSCORE', key .. ':tenure:shares', '2e10', '+inf', 'WITHSCORES')
    for j = 1, #shares, 2 do add(i, shares[j], math.min(shares[j + 1] - 2e10, last)) end
  end
  for _, entry in ipairs(redis.call('ZRANGEBYSCORE', key .. ':tenure:queue', '-inf', '(8e15')) do add(i, entry) end
end
return found`

// observe reads the state of the locks.
func (s *planServer) observe() {
	var locks lockStates
	request := []any{"eval", observeScript, strconv.Itoa(len(planKeys))}
	for key, name := range planKeys {
		locks[key] = map[string]time.Duration{}
		request = append(request, name)
	}
	found := s.do(append(request, wire.SharedValue)...)
	for ; len(found) > 0; found = found[3:] {
		lock := locks[must(strconv.Atoi(found[0]))]
		lock[found[1]] = isQueued
		if found[2] != "" {
			lock[found[1]] = time.UnixMilli(must(strconv.ParseInt(found[2], 10, 64)) + 1).Sub(planEpoch)
		}
	}
	s.run.recordUse()
	s.locks = locks
}

// change makes a change that the server's faults must not refuse, and then lets these faults go on.
func (s *planServer) change(words ...any) {
	s.do("config", "set", "maxmemory", "0", "min-replicas-to-write", "0")
	s.do("replicaof", "no", "one")
	s.do(words...)
	s.observe()
	now := s.run.now()
	if now < s.fullUntil {
		s.do("config", "set", "maxmemory", "1")
	}
	if now < s.refusingUntil {
		s.do("config", "set", "min-replicas-to-write", "1")
	}
	if now < s.demotedUntil {
		// No server can listen on port 0.
		s.do("replicaof", "127.0.0.1", "0")
	}
}

// keepUntil sets the end of one of the server's faults, and applies its settings now and then.
func (s *planServer) keepUntil(end *time.Duration, span time.Duration) {
	*end = max(*end, s.run.now()+span)
	s.change("ping")
	s.run.after(span, func() { s.change("ping") })
}

func (s *planServer) beginLag() {
	s.change("eval", `
redis.call('SELECT', 1)
redis.call('FLUSHDB')
redis.call('SELECT', 0)
for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('COPY', key, key, 'DB', 1) end`, "0")
	copied := s.locks
	s.replica = &copied
}

// promote puts the replica's data in place of the primary's. The address is read-only for the given time first.
func (s *planServer) promote(readOnly time.Duration) {
	s.change("swapdb", "0", "1")
	s.replica = nil
	s.failovers++
	s.keepUntil(&s.demotedUntil, readOnly)
}

var writeCount = regexp.MustCompile(`rdb_changes_since_last_save:\d+`)

// writes returns a text that changes with each write.
func (s *planServer) writes() string { return writeCount.FindString(s.do("info", "persistence")[0]) }
