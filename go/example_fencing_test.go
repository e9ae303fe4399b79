package tenure_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

var errStale = errors.New("a later holder has written, or the order does not exist")

// fenced runs writes in a transaction, unless a later holder of the order's lock has done so.
//
// The table has the columns "fence BIGINT NOT NULL DEFAULT 0" and "version BIGINT NOT NULL DEFAULT 0".
// For PostgreSQL, number the placeholders.
func fenced(ctx context.Context, db *sql.DB, order, token int64, writes func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	// This locks the row until the commit. MySQL counts a row only if it changes, hence the version.
	const claim = "UPDATE orders SET fence = ?, version = version + 1 WHERE id = ? AND fence <= ?"
	result, err := tx.ExecContext(ctx, claim, token, order, token)
	if err != nil {
		return err
	}
	rows, err := result.RowsAffected()
	if err != nil {
		return err
	}
	if rows == 0 {
		return errStale
	}
	if err := writes(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// A holder may be stopped between its last look at the lease and its write. Only the database can
// refuse that write, and the fencing token lets it.
func ExampleGuard_FencingToken() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	db := openOrders()
	defer db.Close()

	setState := func(ctx context.Context, token int64, state string) error {
		return fenced(ctx, db, 7, token, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE orders SET state = ? WHERE id = ?", state, 7)
			return err
		})
	}

	ctx := context.Background()
	var tokens []int64
	for _, state := range []string{"packed", "shipped"} {
		err := client.Lock("order:7", tenure.Options{}).Run(ctx, func(ctx context.Context, guard *tenure.Guard) error {
			tokens = append(tokens, guard.FencingToken())
			return setState(ctx, guard.FencingToken(), state)
		})
		fmt.Println(state, err)
	}
	// A write of the first holder arrives late.
	fmt.Println("packed", setState(ctx, tokens[0], "packed"))
	// Output:
	// packed <nil>
	// shipped <nil>
	// packed a later holder has written, or the order does not exist
}
