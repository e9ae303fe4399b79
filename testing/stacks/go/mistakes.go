package main

// Functions that do not run their statements properly.

import (
	"context"
	"database/sql"

	"example.com/tenure"
)

// number is a result that was read already.
type number struct {
	value  int64
	isRead bool
}

func (n *number) Next() bool {
	hasRow := !n.isRead
	n.isRead = true
	return hasRow
}

func (n *number) Scan(values ...any) error {
	*values[0].(*int64) = n.value
	return nil
}

func (*number) Err() error { return nil }

// readAll gives the first value of the last row, or zero.
func readAll(rows tenure.Rows, err error) (tenure.Rows, error) {
	if err != nil {
		return nil, err
	}
	result := &number{}
	for rows.Next() {
		_ = rows.Scan(&result.value)
	}
	return result, rows.Err()
}

// A mistake gets two connections, and a function that runs a statement on the first.
type mistake func(ctx context.Context, run tenure.Query, connections [2]*sql.Conn) tenure.Query

var mistakes = map[string]mistake{
	"does_nothing": func(context.Context, tenure.Query, [2]*sql.Conn) tenure.Query {
		return func(string) (tenure.Rows, error) { return &number{value: 1}, nil }
	},
	"no_return": func(ctx context.Context, run tenure.Query, connections [2]*sql.Conn) tenure.Query {
		_, _ = connections[0].ExecContext(ctx, "BEGIN")
		return func(statement string) (tenure.Rows, error) {
			_, err := run(statement)
			return nil, err
		}
	},
	"row_count": func(ctx context.Context, run tenure.Query, connections [2]*sql.Conn) tenure.Query {
		_, _ = connections[0].ExecContext(ctx, "BEGIN")
		return func(statement string) (tenure.Rows, error) {
			_, err := run(statement)
			return &number{value: 1}, err
		}
	},
	"autocommit": func(_ context.Context, run tenure.Query, _ [2]*sql.Conn) tenure.Query { return run },
	"pool": func(ctx context.Context, _ tenure.Query, connections [2]*sql.Conn) tenure.Query {
		calls := 0
		return func(statement string) (tenure.Rows, error) {
			calls++
			return readAll(connections[calls%2].QueryContext(ctx, statement))
		}
	},
	"transaction_for_each": func(ctx context.Context, run tenure.Query, connections [2]*sql.Conn) tenure.Query {
		return func(statement string) (tenure.Rows, error) {
			_, _ = connections[0].ExecContext(ctx, "BEGIN")
			defer connections[0].ExecContext(ctx, "COMMIT")
			return run(statement)
		}
	},
}

func addMistakes() {
	for name, mistake := range mistakes {
		stacks["mistake:"+name] = fenceWith(mistake, false, false)
		stacks["mistake:"+name+"+prepared"] = fenceWith(mistake, true, false)
		stacks["mistake:"+name+"+swallowed_errors"] = fenceWith(mistake, false, true)
	}
}

func fenceWith(mistake mistake, prepares, swallows bool) stack {
	return func(ctx context.Context, s sale) (err error) {
		var connections [2]*sql.Conn
		for i := range connections {
			if connections[i], err = s.db.Conn(ctx); err != nil {
				return err
			}
			defer connections[i].Close()
		}
		defer connections[0].ExecContext(ctx, "ROLLBACK")
		query := mistake(ctx, func(statement string) (tenure.Rows, error) {
			if prepares {
				return readAll(preparing(ctx, s, connections[0])(statement))
			}
			return readAll(connections[0].QueryContext(ctx, statement))
		}, connections)
		return s.guard.Fence(ctx, func(statement string) (tenure.Rows, error) {
			rows, err := query(statement)
			if swallows && err != nil {
				return nil, nil
			}
			return rows, err
		}, s.dialect)
	}
}
