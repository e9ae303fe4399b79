//go:build generated

package main

// The client in ./ent must be generated first, which takes minutes to compile.

import (
	"context"

	entsql "entgo.io/ent/dialect/sql"
	"example.com/tenure"

	"stacks/ent"
)

func init() { stacks["ent"] = withEnt }

func withEnt(ctx context.Context, order sale) error {
	guard, dialect := order.guard, order.dialect
	name := map[tenure.Dialect]string{tenure.PostgreSQL: "postgres", tenure.MySQL: "mysql"}[dialect]
	client := ent.NewClient(ent.Driver(entsql.OpenDB(name, order.db)))
	if order.isAutocommit {
		return guard.Fence(ctx, func(s string) (tenure.Rows, error) { return client.QueryContext(ctx, s) }, dialect)
	}
	tx, err := client.Tx(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	err = guard.Fence(ctx, tenure.Query(func(s string) (tenure.Rows, error) { return tx.QueryContext(ctx, s) }), dialect)
	if err != nil {
		return err
	}
	item, err := tx.Stock.Get(ctx, 7)
	if err != nil {
		return err
	}
	if err := item.Update().SetQuantity(item.Quantity - 1).Exec(ctx); err != nil {
		return err
	}
	if err := order.written(ctx); err != nil {
		return err
	}
	return tx.Commit()
}
