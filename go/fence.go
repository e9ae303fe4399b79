package tenure

// Fenced SQL transactions. fence_sql.go has their steps, and transaction.go the drivers.

import (
	"context"
	"errors"
	"fmt"
)

// FenceTable creates the table that [Guard.Fence] needs, in any [Dialect]. Put it into a migration.
const FenceTable = "CREATE TABLE IF NOT EXISTS tenure_fences (name CHAR(64) PRIMARY KEY, " +
	"fence BIGINT NOT NULL, holder CHAR(40) NOT NULL, turn BIGINT NOT NULL)"

// Dialect is a kind of SQL database. The zero value is none.
type Dialect int

// The databases that [Guard.Fence] supports. MySQL includes MariaDB.
const (
	PostgreSQL Dialect = iota + 1
	MySQL
	SQLite
)

// Fence orders a transaction after those of all earlier holders, and before those of all later ones,
// even if the lock is released before the commit. Call it before the transaction's first read. It needs
// [FenceTable].
//
// tx is a *sql.Tx or a type that embeds one, a pgx.Tx, or the *gorm.DB of a transaction. Anything else,
// such as a *sql.DB or a pool, would commit each statement by itself, and gets [ErrInvalid].
//
// After any error, the transaction has been rolled back. [ErrRefused] says that the lease has ended.
// [ErrInvalid] names what to correct, such as a missing table. [ErrUnavailable] wraps any other error of
// the driver, such as a serialization failure or a deadlock, for [errors.As].
func (g *Guard) Fence(ctx context.Context, tx any, dialect Dialect) error {
	return leases{g}.fence(ctx, tx, dialect)
}

// Fence is [Guard.Fence] for all locks.
func (s *SetGuard) Fence(ctx context.Context, tx any, dialect Dialect) error {
	return leases(s.guards).fence(ctx, tx, dialect)
}

func (l leases) fence(ctx context.Context, given any, dialect Dialect) error {
	tx, err := asTransaction(given)
	if err != nil {
		return l.failure(fencing, ErrInvalid, err)
	}
	if err := l.claim(ctx, tx, dialect); err != nil {
		// So a caller that overlooks the error cannot commit.
		tx.rollBack(ctx)
		return err
	}
	return nil
}

func (l leases) claim(ctx context.Context, tx transaction, dialect Dialect) error {
	steps, err := fenceSteps(tx, dialect)
	if err != nil {
		return l.failure(fencing, ErrInvalid, err)
	}
	if err := l.check(fencing); err != nil {
		return err
	}
	grants := l.grants()
	for _, step := range steps {
		for i, grant := range grants {
			if err := step(ctx, grant); err != nil {
				return l.explainClaim(l[i], err)
			}
		}
	}
	// Again under the rows' locks: a later holder may have rolled back, or its row may have been deleted.
	return l.refusal()
}

func (l leases) explainClaim(g *Guard, err error) error {
	if errors.Is(err, errLaterHolder) {
		g.mu.Lock()
		g.lose(err)
		g.mu.Unlock()
	}
	// A loss also ends the context, and the driver then reports only that.
	if refused := l.refusal(); refused != nil {
		return refused
	}
	if advice := adviceFor(err); advice != "" {
		return g.lock.failure(fencing, ErrInvalid, fmt.Errorf("%w; %s", err, advice))
	}
	return g.lock.failure(fencing, errRolledBack, err)
}

const fencing = "fencing a transaction under"
