// Command stacks sells through each stack of Go. ../README.md describes what it reads and writes.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/tenure"
	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
)

// sale is one order of the harness.
type sale struct {
	guard        *tenure.Guard
	db           *sql.DB
	url          string
	dialect      tenure.Dialect
	isAutocommit bool
}

var input = bufio.NewScanner(os.Stdin)

func checkpoint(name string) {
	fmt.Println(name)
	input.Scan()
}

// written waits between the release and the commit.
func (s sale) written(ctx context.Context) error {
	if err := s.guard.Release(ctx); err != nil {
		return err
	}
	checkpoint("written")
	return nil
}

func sell(lock *tenure.Lock, stack stack, s sale) (err error) {
	ctx := context.Background()
	if s.db, err = open(s); err != nil {
		return err
	}
	defer s.db.Close()
	if s.guard, err = lock.Acquire(ctx); err != nil {
		return err
	}
	defer s.guard.Release(ctx)
	checkpoint("held")
	return stack(ctx, s)
}

func open(s sale) (*sql.DB, error) {
	if s.dialect == tenure.PostgreSQL {
		return sql.Open("pgx", s.url)
	}
	server, err := url.Parse(s.url)
	if err != nil {
		return nil, err
	}
	return sql.Open("mysql", fmt.Sprintf("%s@tcp(%s)%s", server.User, server.Host, server.Path))
}

func main() {
	if os.Args[1] == "clients" {
		if err := checkClients(); err != nil {
			log.Fatal(err)
		}
		return
	}
	locks, key, kind := os.Args[1], os.Args[2], os.Args[3]
	s := sale{url: os.Args[4], dialect: tenure.PostgreSQL}
	if kind == "pgbouncer" {
		s.url += "?default_query_exec_mode=exec"
	}
	if strings.HasPrefix(s.url, "mysql") {
		s.dialect = tenure.MySQL
		delete(stacks, "pgx")
	}
	client, err := tenure.OpenURL(locks, tenure.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		log.Fatal(err)
	}
	lock := client.Lock(key, tenure.Options{TTL: 10 * time.Minute})
	addMistakes()
	fmt.Println(strings.Join(slices.Sorted(maps.Keys(stacks)), " "))
	for input.Scan() {
		name, mode, _ := strings.Cut(input.Text(), " ")
		s.isAutocommit = mode == "autocommit"
		switch err := sell(lock, stacks[name], s); {
		case err == nil:
			fmt.Println("sold")
		case errors.Is(err, tenure.ErrRefused):
			fmt.Printf("refused %q\n", err)
		case errors.Is(err, tenure.ErrInvalid):
			fmt.Printf("invalid %q\n", err)
		default:
			fmt.Printf("failed %q\n", err)
		}
	}
}
