// The recipes of the manual, as they are printed.
package user

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func deductInRedis(ctx context.Context, client *tenure.Client, rdb redis.UniversalClient, orderID string) error {
	lock := client.Lock("{stock:7}:lock", tenure.Options{MaxHold: time.Minute})
	return lock.RunWithin(ctx, 5*time.Second, func(ctx context.Context, guard *tenure.Guard) error {
		isSold, err := guard.Read(ctx, rdb, "SISMEMBER", "{stock:7}:orders", orderID).Bool()
		if err != nil || isSold {
			return err
		}
		left, err := guard.Read(ctx, rdb, "GET", "stock:7").Int()
		if err != nil {
			return err
		}
		if left <= 0 {
			return errors.New("sold out")
		}
		return guard.Commit(ctx, rdb, func(p redis.Pipeliner) {
			p.Set(ctx, "stock:7", left-1, 0)
			p.SAdd(ctx, "{stock:7}:orders", orderID)
		})
	})
}

func deductInSQL(ctx context.Context, client *tenure.Client, db *sql.DB, orderID string) error {
	lock := client.Lock("{stock:7}:lock", tenure.Options{MaxHold: time.Minute})
	return lock.RunWithin(ctx, 5*time.Second, func(ctx context.Context, guard *tenure.Guard) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := guard.Fence(ctx, tx, tenure.PostgreSQL); err != nil {
			return err
		}
		var left int
		var isSold bool
		const read = "SELECT quantity, EXISTS (SELECT 1 FROM orders WHERE id = $1) FROM stock WHERE sku = 7"
		if err := tx.QueryRowContext(ctx, read, orderID).Scan(&left, &isSold); err != nil || isSold {
			return err
		}
		if left <= 0 {
			return errors.New("sold out")
		}
		if _, err := tx.ExecContext(ctx, "UPDATE stock SET quantity = $1 WHERE sku = 7", left-1); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "INSERT INTO orders (id) VALUES ($1)", orderID); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func TestTheManualPrintsTheseRecipes(t *testing.T) {
	own, err := os.ReadFile("recipes_test.go")
	expect(t, err, nil)
	for _, page := range []string{"go.md", "go-reference.md", "zh-CN/go.md", "zh-CN/go-reference.md"} {
		text, err := os.ReadFile("../../docs/" + page)
		expect(t, err, nil)
		recipes := regexp.MustCompile(`(?ms)^func deductIn.*?^}$`).FindAllString(string(text), -1)
		if len(recipes) != 1 || !strings.Contains(string(own), recipes[0]) {
			t.Errorf("%s has another recipe", page)
		}
	}
}

// sellTwoPieces repeats each of three orders.
func sellTwoPieces(t *testing.T, deduct func(orderID string) error) {
	for _, order := range []string{"a", "a", "b", "c", "b", "c"} {
		if err := deduct(order); (err != nil) != (order == "c") {
			t.Fatalf("order %s ends with %v", order, err)
		}
	}
}

func TestTheRecipesSellEachOrderOnce(t *testing.T) {
	d := newDatabase(t, tenure.PostgreSQL)
	d.exec("DROP TABLE stock", "CREATE TABLE stock AS SELECT 7 AS sku, 2 AS quantity",
		"CREATE TABLE orders (id TEXT PRIMARY KEY)")
	sellTwoPieces(t, func(order string) error { return deductInSQL(t.Context(), d.client, d.db, order) })

	rdb := redis.NewClient(&redis.Options{Addr: setting(t, "TENURE_TEST_ADDR")})
	defer rdb.Close()
	d.ok(rdb.Del(t.Context(), "{stock:7}:orders").Err())
	d.ok(rdb.Set(t.Context(), "stock:7", 2, time.Hour).Err())
	sellTwoPieces(t, func(order string) error { return deductInRedis(t.Context(), d.client, rdb, order) })
}
