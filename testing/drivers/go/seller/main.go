// The seller in Go of the sale under faults. ../../README.md describes what it reads and writes.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"time"

	"example.com/tenure"
	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"interop/address"
)

const (
	lockKey    = "{soak}lock"
	stockKey   = "{soak}stock"
	salesKey   = "{soak}sales"
	retryPause = 50 * time.Millisecond
)

// A shop deducts one item, and stores the sale.
type shop interface {
	sell(ctx context.Context, guard *tenure.Guard, sale string) error
}

func main() {
	// The run causes failures on purpose, and the outcomes report them.
	logging.Disable()
	must(mysql.SetLogger(&mysql.NopLogger{}))
	shop := openShop(os.Args[2], os.Args[3] == "guarded" || os.Args[3] == "mixed")
	ttl, err := time.ParseDuration(os.Args[4] + "ms")
	must(err)
	if os.Args[3] == "set_nx" {
		keepSellingBySetNX(shop.(plainShop), ttl)
	}
	options := []tenure.ClientOption{tenure.WithLogger(slog.New(slog.DiscardHandler))}
	if count, isSet := address.Replicas(os.Args[1]); isSet {
		options = append(options, tenure.WithReplicas(count))
	}
	open := func() (*tenure.Client, *tenure.Lock) {
		client, err := tenure.Open(address.Options(os.Args[1]), options...)
		must(err)
		return client, client.Lock(lockKey, tenure.Options{TTL: ttl})
	}
	client, lock := open()
	ctx := context.Background()
	for number := 0; ; number++ {
		// The process ID keeps these sales apart from those of the last release's seller, which may sell beside this one.
		sale := fmt.Sprintf("go-%d-%d", os.Getpid(), number)
		if os.Args[3] == "mixed" && number%2 == 1 {
			if isClosed := sellByUpdate(client, lock, sale); isClosed {
				client, lock = open()
			}
			continue
		}
		guard, err := lock.Acquire(ctx)
		if errors.Is(err, tenure.ErrUnavailable) {
			fmt.Printf("note %q\n", err)
			time.Sleep(retryPause)
			continue
		}
		must(err)
		report(sale, shop.sell(ctx, guard, sale))
		// A loss after the write does not change the outcome.
		if errors.Is(guard.Release(ctx), tenure.ErrLost) {
			fmt.Println("lost", sale)
		}
	}
}

// keepSellingBySetNX uses the tutorials' lock, which polls and is never renewed.
func keepSellingBySetNX(shop plainShop, ttl time.Duration) {
	const deleteIfOwn = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0"
	const poll = 5 * time.Millisecond
	ctx := context.Background()
	for number := 0; ; number++ {
		sale := fmt.Sprint("go-", number)
		for !shop.rdb.SetNX(ctx, lockKey, sale, ttl).Val() {
			time.Sleep(poll)
		}
		report(sale, shop.sell(ctx, nil, sale))
		// A repeated release finds no key, so its reply shows no loss.
		for shop.rdb.Eval(ctx, deleteIfOwn, []string{lockKey}, sale).Err() != nil {
			time.Sleep(retryPause)
		}
		// Otherwise this seller would never let the others in.
		time.Sleep(2 * poll)
	}
}

func report(sale string, err error) {
	switch {
	case err == nil:
		fmt.Println("sold", sale)
	case errors.Is(err, tenure.ErrRefused):
		fmt.Println("refused", sale)
	default:
		fmt.Printf("failed %s %q\n", sale, err)
	}
}

func openShop(data string, isGuarded bool) shop {
	if strings.HasPrefix(data, "redis") {
		if isGuarded {
			return guardedShop{}
		}
		options := address.Options(data)
		return plainShop{redis.NewUniversalClient(&options)}
	}
	if strings.HasPrefix(data, "postgresql") {
		db, err := sql.Open("pgx", data)
		must(err)
		return sqlShop{db, tenure.PostgreSQL, isGuarded}
	}
	parts, err := url.Parse(data)
	must(err)
	db, err := sql.Open("mysql", fmt.Sprintf("%s@tcp(%s)%s", parts.User, parts.Host, parts.Path))
	must(err)
	return sqlShop{db, tenure.MySQL, isGuarded}
}

// Keeps the stock on the lock's own servers, behind ReadAll and Commit.
type guardedShop struct{}

func (guardedShop) sell(ctx context.Context, guard *tenure.Guard, sale string) error {
	checkpoint("reading", sale)
	replies, err := guard.Data().ReadAll(ctx, reads...)
	if err != nil {
		return err
	}
	left, err := stockFor(sale, replies)
	if err != nil {
		return err
	}
	checkpoint("writing", sale)
	return guard.Data().Commit(ctx, func(writes redis.Pipeliner) { queueSale(ctx, writes, sale, left) })
}

// The commands that read the last sale and the stock.
var reads = [][]any{{"LINDEX", salesKey, -1}, {"GET", stockKey}}

func stockFor(sale string, replies []*redis.Cmd) (int, error) {
	if replies[0].Val() == sale {
		return 0, errors.New("the sale is not new")
	}
	return replies[1].Int()
}

func queueSale(ctx context.Context, writes redis.Pipeliner, sale string, left int) {
	writes.Set(ctx, stockKey, left-1, 0)
	writes.RPush(ctx, salesKey, sale)
}

// The control, which reaches Redis through a client with go-redis's own retries.
type plainShop struct {
	rdb redis.UniversalClient
}

func (s plainShop) sell(ctx context.Context, _ *tenure.Guard, sale string) error {
	checkpoint("reading", sale)
	left, err := s.rdb.Get(ctx, stockKey).Int()
	if err != nil {
		return err
	}
	checkpoint("writing", sale)
	tx := s.rdb.TxPipeline()
	queueSale(ctx, tx, sale, left)
	_, err = tx.Exec(ctx)
	return err
}

type sqlShop struct {
	db        *sql.DB
	dialect   tenure.Dialect
	isGuarded bool
}

func (s sqlShop) sell(ctx context.Context, guard *tenure.Guard, sale string) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	checkpoint("reading", sale)
	if s.isGuarded {
		if err := guard.Fence(ctx, tx, s.dialect); err != nil {
			return err
		}
	}
	var left int
	if err := tx.QueryRowContext(ctx, "SELECT items FROM stock").Scan(&left); err != nil {
		return err
	}
	checkpoint("writing", sale)
	// The two dialects have different placeholders.
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE stock SET items = %d", left-1)); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO sales VALUES ('%s')", sale)); err != nil {
		return err
	}
	return tx.Commit()
}

var input = bufio.NewScanner(os.Stdin)

// Stands for a call to another service. The harness answers, and may cause a fault first.
func checkpoint(name, sale string) string {
	fmt.Println(name, sale)
	return readAnswer()
}

// Ends the program at the end of its input.
func readAnswer() string {
	if !input.Scan() {
		os.Exit(0)
	}
	return input.Text()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
