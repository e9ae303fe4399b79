package main

// One sale through each library, with the line that the manual prints.

import (
	"context"
	"database/sql"
	"fmt"

	"example.com/tenure"
	"github.com/jackc/pgx/v5"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/mysqldialect"
	"github.com/uptrace/bun/dialect/pgdialect"
	"github.com/uptrace/bun/schema"
	"github.com/zeromicro/go-zero/core/logx"
	"github.com/zeromicro/go-zero/core/stores/sqlx"
	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

type stack func(context.Context, sale) error

var stacks = map[string]stack{
	"gorm": withGORM, "bun": withBun, "go-zero": withGoZero, "pgx": withPgx, "prepared-function": withPrepared,
}

const read = "SELECT quantity FROM stock"

func write(left int) string { return fmt.Sprint("UPDATE stock SET quantity = ", left-1) }

func withGORM(ctx context.Context, s sale) error {
	guard, dialect := s.guard, s.dialect
	dialector := postgres.New(postgres.Config{Conn: s.db})
	if dialect == tenure.MySQL {
		dialector = mysql.New(mysql.Config{Conn: s.db})
	}
	db, err := gorm.Open(dialector, &gorm.Config{Logger: logger.Discard})
	if err != nil {
		return err
	}
	deduct := func(tx *gorm.DB) error {
		if err := guard.Fence(ctx, tx, dialect); err != nil {
			return err
		}
		var left int
		if err := tx.Raw(read).Scan(&left).Error; err != nil {
			return err
		}
		if err := tx.Exec(write(left)).Error; err != nil {
			return err
		}
		return s.written(ctx)
	}
	if s.isAutocommit {
		return deduct(db)
	}
	return db.Transaction(deduct)
}

func withBun(ctx context.Context, s sale) error {
	guard, dialect := s.guard, s.dialect
	var ofBun schema.Dialect = pgdialect.New()
	if dialect == tenure.MySQL {
		ofBun = mysqldialect.New()
	}
	db := bun.NewDB(s.db, ofBun)
	deduct := func(tx bun.IDB) error {
		if err := guard.Fence(ctx, tx, dialect); err != nil {
			return err
		}
		var left int
		if err := tx.NewRaw(read).Scan(ctx, &left); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, write(left)); err != nil {
			return err
		}
		return s.written(ctx)
	}
	if s.isAutocommit {
		return deduct(db)
	}
	return db.RunInTx(ctx, nil, func(_ context.Context, tx bun.Tx) error { return deduct(tx) })
}

type querier interface {
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

// withGoZero passes a function. After the rollback of Fence, that of Transact would fail, and hide the error's kind.
func withGoZero(ctx context.Context, s sale) error {
	// It logs to standard output, which is the harness's.
	logx.Disable()
	guard, dialect := s.guard, s.dialect
	fence := func(session any) error {
		return guard.Fence(ctx, tenure.Query(func(s string) (tenure.Rows, error) { return session.(querier).QueryContext(ctx, s) }), dialect)
	}
	if s.isAutocommit {
		return fence(s.db)
	}
	return sqlx.NewSqlConnFromDB(s.db).TransactCtx(ctx, func(ctx context.Context, session sqlx.Session) error {
		if err := fence(session); err != nil {
			return err
		}
		var left int
		if err := session.QueryRowCtx(ctx, &left, read); err != nil {
			return err
		}
		if _, err := session.ExecCtx(ctx, write(left)); err != nil {
			return err
		}
		return s.written(ctx)
	})
}

// withPgx passes a function, to show that the rows of pgx fit one.
func withPgx(ctx context.Context, s sale) error {
	db, err := pgx.Connect(ctx, s.url)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	deduct := func(pgx.Tx) error {
		query := tenure.Query(func(statement string) (tenure.Rows, error) { return db.Query(ctx, statement) })
		if err := s.guard.Fence(ctx, query, s.dialect); err != nil {
			return err
		}
		var left int
		if err := db.QueryRow(ctx, read).Scan(&left); err != nil {
			return err
		}
		if _, err := db.Exec(ctx, write(left)); err != nil {
			return err
		}
		return s.written(ctx)
	}
	if s.isAutocommit {
		return deduct(nil)
	}
	return pgx.BeginFunc(ctx, db, deduct)
}

// session is a *sql.DB, a *sql.Conn or a *sql.Tx.
type session interface {
	PrepareContext(context.Context, string) (*sql.Stmt, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

// preparing uses the binary protocol on MySQL. PgBouncer 1.18 would lose a statement of PostgreSQL.
func preparing(ctx context.Context, s sale, db session) tenure.Query {
	return func(statement string) (tenure.Rows, error) {
		if s.dialect == tenure.PostgreSQL {
			return db.QueryContext(ctx, statement)
		}
		prepared, err := db.PrepareContext(ctx, statement)
		if err != nil {
			return nil, err
		}
		return prepared.QueryContext(ctx)
	}
}

func withPrepared(ctx context.Context, s sale) error {
	if s.isAutocommit {
		return s.guard.Fence(ctx, preparing(ctx, s, s.db), s.dialect)
	}
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := s.guard.Fence(ctx, preparing(ctx, s, tx), s.dialect); err != nil {
		return err
	}
	var left int
	if err := tx.QueryRowContext(ctx, read).Scan(&left); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, write(left)); err != nil {
		return err
	}
	if err := s.written(ctx); err != nil {
		return err
	}
	return tx.Commit()
}
