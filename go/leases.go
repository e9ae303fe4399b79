package tenure

import (
	"errors"
	"fmt"

	"example.com/tenure/internal/wire"
)

// leases are the guards that protect a read, a commit or a transaction, in the order of their keys.
type leases []*Guard

// check returns why these leases cannot protect any data.
func (l leases) check(operation string) error {
	for _, g := range l {
		if g.lock.isShare() {
			return g.lock.failure(operation, ErrInvalid, errors.New(
				"readers and permit holders do not exclude each other; use the exclusive lock"))
		}
	}
	return l.refusal()
}

// refusal is nil while all locks are held. Only a call that has written nothing may return it.
func (l leases) refusal() error {
	for _, g := range l {
		if loss := g.Err(); loss != nil {
			return fmt.Errorf("%w; %w", loss, ErrRefused)
		}
	}
	return nil
}

func (l leases) failure(operation string, kind, cause error) error {
	return l[0].lock.failure(operation, kind, cause)
}

func (l leases) grants() []wire.GrantID {
	grants := make([]wire.GrantID, len(l))
	for i, g := range l {
		grants[i] = wire.NewGrantID(g.lock.key, g.release.token, g.fencingToken)
	}
	return grants
}
