package sqlfence

// The transactions of database/sql, pgx, GORM and bun. They are recognized by their shapes, so that this
// module requires none of these libraries.

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"

	"example.com/tenure/internal/transport"
)

// Transaction is what a fence needs of a driver.
type Transaction interface {
	// exec returns the number of rows that the statement has changed.
	exec(ctx context.Context, statement string, args ...any) (int64, error)
	queryRow(ctx context.Context, statement string) scanner
	// unprepared returns the same transaction without a cache of prepared statements. The statements for a set differ
	// for each fence, so they would fill such a cache, and exhaust the server's limit.
	unprepared() Transaction
	// RollBack reports no error, since a transaction that cannot roll back cannot commit either.
	RollBack(context.Context)
}

// scanner is a *sql.Row or a pgx.Row.
type scanner interface{ Scan(...any) error }

// AsTransaction wraps the user's transaction as a [Transaction]. It refuses a pool, a connection and any unknown type.
func AsTransaction(given any) (Transaction, error) {
	inner := given
	if pool := gormPool(given); pool != nil {
		inner = pool
	}
	if isNil(inner) {
		return nil, fmt.Errorf("the transaction (%T) is nil; check the error of its Begin", given)
	}
	if tx, isStandard := inner.(sqlTx); isStandard {
		return standardTransaction{withArguments(tx), tx.Rollback}, nil
	}
	if tx, isPgx := asPgxTransaction(inner); isPgx {
		return tx, nil
	}
	return nil, fmt.Errorf("this %T is no transaction, and autocommit would end the fence at once; begin a "+
		"transaction, and pass its *sql.Tx, pgx.Tx or *gorm.DB, or else %s", given, queryLine)
}

// withArguments returns the *sql.Tx inside a transaction of the library bun, and any other tx unchanged. The methods of
// bun do not pass on the arguments for placeholders such as $1.
func withArguments(tx sqlTx) sqlTx {
	value := reflect.ValueOf(tx)
	if !value.MethodByName("NewRaw").IsValid() || reflect.Indirect(value).Kind() != reflect.Struct {
		return tx
	}
	if field := reflect.Indirect(value).FieldByName("Tx"); field.IsValid() {
		if inner, isStandard := field.Interface().(*sql.Tx); isStandard && inner != nil {
			return inner
		}
	}
	return tx
}

// gormPool returns Statement.ConnPool of a *gorm.DB, and nil for anything else.
func gormPool(given any) any {
	value := reflect.ValueOf(given)
	for _, name := range []string{"Statement", "ConnPool"} {
		value = reflect.Indirect(value)
		if value.Kind() != reflect.Struct {
			return nil
		}
		field, exists := value.Type().FieldByName(name)
		if !exists {
			return nil
		}
		// Ignore the error: a nil embedded pointer gives the zero Value, for which this function returns nil.
		value, _ = value.FieldByIndexErr(field.Index)
	}
	if !value.IsValid() || !value.CanInterface() {
		return nil
	}
	return value.Interface()
}

// sqlTx is a *sql.Tx, or a wrapper of one. A *sql.DB and a *sql.Conn lack Rollback.
type sqlTx interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
	Rollback() error
}

type standardTransaction struct {
	sqlTx
	// rollback is the Rollback method of the user's own transaction type, which may roll back only to a savepoint.
	rollback func() error
}

func (tx standardTransaction) exec(ctx context.Context, statement string, args ...any) (int64, error) {
	result, err := tx.ExecContext(ctx, statement, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

func (tx standardTransaction) queryRow(ctx context.Context, statement string) scanner {
	return tx.QueryRowContext(ctx, statement)
}

// unprepared unwraps the transaction that GORM has with PrepareStmt.
func (tx standardTransaction) unprepared() Transaction {
	value := reflect.Indirect(reflect.ValueOf(tx.sqlTx))
	if value.Kind() != reflect.Struct || value.Type().Name() != "PreparedStmtTX" {
		return tx
	}
	if field := value.FieldByName("Tx"); field.IsValid() {
		if inner, isStandard := field.Interface().(sqlTx); isStandard {
			return standardTransaction{inner, tx.rollback}.unprepared()
		}
	}
	return tx
}

func (tx standardTransaction) RollBack(context.Context) { _ = tx.rollback() }

// pgxTx is the part of a pgx.Tx that names no type of pgx. Its pools and connections lack Rollback.
type pgxTx interface{ Rollback(context.Context) error }

// pgxTag is a pgconn.CommandTag.
type pgxTag interface{ RowsAffected() int64 }

type pgxTransaction struct {
	pgxTx
	// execMethod is a func(context.Context, string, ...any) (pgconn.CommandTag, error).
	execMethod reflect.Value
}

func asPgxTransaction(given any) (_ pgxTransaction, isPgx bool) {
	tx, canRollBack := given.(pgxTx)
	method := reflect.ValueOf(given).MethodByName("Exec")
	if !canRollBack || !method.IsValid() || method.Type().NumOut() != 2 {
		return pgxTransaction{}, false
	}
	hasResults := method.Type().Out(0).Implements(reflect.TypeFor[pgxTag]()) && method.Type().Out(1) == reflect.TypeFor[error]()
	return pgxTransaction{tx, method}, hasResults && hasPgxArguments(method.Type())
}

func (tx pgxTransaction) exec(ctx context.Context, statement string, args ...any) (int64, error) {
	results := tx.execMethod.CallSlice([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(statement), reflect.ValueOf(args)})
	if err, hasFailed := results[1].Interface().(error); hasFailed {
		return 0, err
	}
	return results[0].Interface().(pgxTag).RowsAffected(), nil
}

func (tx pgxTransaction) queryRow(ctx context.Context, statement string) scanner {
	method := reflect.ValueOf(tx.pgxTx).MethodByName("QueryRow")
	if !method.IsValid() || !hasPgxArguments(method.Type()) || method.Type().NumOut() != 1 {
		return noRow{}
	}
	row, isRow := method.Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(statement)})[0].Interface().(scanner)
	if !isRow {
		return noRow{}
	}
	return row
}

// unprepared returns tx, since pgx's Exec prepares no statement without arguments.
func (tx pgxTransaction) unprepared() Transaction { return tx }

// hasPgxArguments reports whether a method takes a context, a statement and its arguments.
func hasPgxArguments(method reflect.Type) bool {
	return method.IsVariadic() && method.NumIn() == 3 && method.In(0) == reflect.TypeFor[context.Context]() &&
		method.In(1) == reflect.TypeFor[string]() && method.In(2) == reflect.TypeFor[[]any]()
}

// noRow is an empty query result, for a wrapper that has Exec but no usable QueryRow.
type noRow struct{}

func (noRow) Scan(...any) error { return sql.ErrNoRows }

func (tx pgxTransaction) RollBack(ctx context.Context) {
	// Roll back with a fresh timeout. Given a context that has ended, pgx would close the connection instead.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transport.MaxLimit)
	defer cancel()
	_ = tx.Rollback(ctx)
}

// isNil reports whether given is nil, or holds a nil pointer or function.
func isNil(given any) bool {
	value := reflect.ValueOf(given)
	return !value.IsValid() || (value.Kind() == reflect.Pointer || value.Kind() == reflect.Func) && value.IsNil()
}
