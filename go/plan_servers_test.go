//go:build unix

package tenure

// The real servers of a plan, whose clock is the virtual one, and what the rules know of their keys.
//
// A primary's replica is a copy in its database 1, which is made when the replica begins to lag. Real replication
// stays with the runs under faults.

import (
	"bufio"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/testserver"
	"example.com/tenure/internal/wire"
)

// planLab has the servers that all plans of a test use, with a direct connection to each.
type planLab struct {
	clock   testserver.Clock
	sockets []string
	admins  []*bufio.ReadWriter
}

func newPlanLab(t *testing.T) *planLab {
	clock, servers := testserver.StartOnClock(t, 5)
	l := &planLab{clock: clock}
	for _, server := range servers {
		admin := must(net.Dial("unix", server.Socket))
		t.Cleanup(func() { admin.Close() })
		l.sockets = append(l.sockets, server.Socket)
		l.admins = append(l.admins, bufio.NewReadWriter(bufio.NewReader(admin), bufio.NewWriter(admin)))
	}
	return l
}

// planEpoch is the servers' time when a plan begins. A bubble's own date would give fencing tokens of an unusual length,
// for which the scripts take no shortcuts.
var planEpoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type planServer struct {
	run    *planRun
	index  int
	clock  testserver.Clock
	socket string
	admin  *bufio.ReadWriter

	// locks is the state after the last script.
	locks lockStates
	// replica is the state at the replica while that lags, and otherwise nil.
	replica *lockStates
	// failovers counts the promotions of the replica.
	failovers int
	// These are the ends of faults.
	loadingUntil, fullUntil, refusingUntil, demotedUntil time.Duration
}

type lockStates [len(planKeys)]struct {
	// holders has when each lock token stops holding the lock or its share.
	holders map[string]time.Duration
	waiters []string
}

var serverIDs = regexp.MustCompile(`(?s)run_id:(\w+).*master_replid:(\w+)`)

// newServer empties a server, and does what `tenure init` does.
func (l *planLab) newServer(r *planRun, index int) *planServer {
	s := &planServer{run: r, index: index, clock: l.clock, socket: l.sockets[index], admin: l.admins[index]}
	s.do("flushall")
	ids := serverIDs.FindStringSubmatch(s.do("info", "server", "replication")[0])
	s.do("set", wire.MarkerKey, openMarker(0, ids[2], ids[1]))
	return s
}

// setClock must precede each command.
func (s *planServer) setClock() { s.clock.Set(planEpoch.Add(s.run.now())) }

// do runs a command without faults, and returns the strings of its reply.
func (s *planServer) do(words ...any) []string {
	s.setClock()
	must(s.admin.WriteString(encode(words)))
	var reply frame
	must(0, s.admin.Flush())
	must(0, reply.read(s.admin.Reader))
	if reply.raw[0] == '-' {
		panic(string(reply.raw))
	}
	return reply.words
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
	for key := range locks {
		locks[key].holders = map[string]time.Duration{}
	}
	found := s.do("eval", observeScript, "2", planKeys[0], planKeys[1], wire.SharedValue)
	for ; len(found) > 0; found = found[3:] {
		lock := &locks[must(strconv.Atoi(found[0]))]
		if found[2] == "" {
			token, _, _ := strings.Cut(found[1], " ")
			lock.waiters = append(lock.waiters, token)
		} else {
			last := must(strconv.ParseInt(found[2], 10, 64))
			lock.holders[found[1]] = time.UnixMilli(last + 1).Sub(planEpoch)
		}
	}
	s.run.recordUse()
	s.locks = locks
}

// change makes a change that the server's faults must not refuse, and then lets these faults go on.
func (s *planServer) change(words ...any) {
	s.do("config", "set", "maxmemory", "0", "min-replicas-to-write", "0")
	if s.demotedUntil > 0 {
		s.do("replicaof", "no", "one")
	}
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
	if readOnly > 0 {
		s.keepUntil(&s.demotedUntil, readOnly)
	}
}

// writes returns a text that changes with each write.
func (s *planServer) writes() string {
	_, rest, _ := strings.Cut(s.do("info", "persistence")[0], "rdb_changes_since_last_save:")
	return strings.Fields(rest)[0]
}
