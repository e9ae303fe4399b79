package user

// The rows of tenure_fences that the releases have stored: see testing/fixtures.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

var storedFences = map[tenure.Dialect]string{
	tenure.PostgreSQL: "postgres.sql",
	tenure.MySQL:      "mysql.sql",
	tenure.SQLite:     "sqlite.sql",
}

type storedGrant struct {
	Token string
	Fence int64
}

func (d *database) readFile(path ...string) []byte {
	d.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	d.ok(err)
	return text
}

// resumeStored gives the lock "größe" this grant on the server, and returns a guard for it.
func (d *database) resumeStored(grant storedGrant) *tenure.Guard {
	rdb := redis.NewClient(&redis.Options{Addr: setting(d.T, "TENURE_TEST_ADDR")})
	defer rdb.Close()
	d.ok(rdb.Set(d.Context(), "größe", grant.Token, options.TTL).Err())
	d.ok(rdb.Set(d.Context(), "{größe}:tenure.fence", grant.Fence, options.TTL).Err())
	guard, err := d.client.Lock("größe", options).Resume(d.Context(), grant.Token)
	d.ok(err)
	return guard
}

func TestAStoredFenceAdmitsOnlyItsOwnHolderAndLaterOnes(t *testing.T) {
	directories, _ := filepath.Glob("../fixtures/*/fences")
	if len(directories) == 0 {
		t.Fatal("testing/fixtures has no fences")
	}
	for _, directory := range directories {
		everyLibrary(t, func(d *database) {
			d.exec("DROP TABLE tenure_fences")
			for statement := range strings.Lines(string(d.readFile(directory, storedFences[d.dialect]))) {
				d.exec(statement)
			}
			var facts struct{ Server map[string]storedGrant }
			d.ok(json.Unmarshal(d.readFile(directory, "../facts.json"), &facts))
			holder := facts.Server["größe"]

			for _, behind := range []int64{1, 0} {
				stale := d.resumeStored(storedGrant{Token: fmt.Sprintf("%032x@stale", behind+1), Fence: holder.Fence - behind})
				d.rejects(stale, d.begin(), "later holder", tenure.ErrLost, tenure.ErrRefused)
			}
			guard := d.resumeStored(holder)
			d.sell(guard)
			d.ok(guard.Release(d.Context()))
			d.sell(hold(d.T, d.client.Lock("größe", options)))
			d.has(8)
		})
	}
}
