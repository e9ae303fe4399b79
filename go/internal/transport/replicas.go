package transport

// Which calls need a WAIT, and what its answer means.

import (
	"fmt"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// expectNoGrant reports whether all calls are joins, polls or questions. A wrong guess costs only time.
func expectNoGrant(calls []*call) bool {
	for _, call := range calls {
		if !call.expectsNoGrant() {
			return false
		}
	}
	return true
}

func (c *call) expectsNoGrant() bool {
	if c.batch != nil {
		return expectNoGrant(c.members)
	}
	switch body := c.request.body.(type) {
	case wire.Acquire:
		return body.ExpectsNoGrant
	case wire.Command, wire.Inspect:
		return true
	default:
		return false
	}
}

// needingReplicas returns the grants, renewals and touches of receipts, also from batches. A loss needs no replica.
func needingReplicas(calls []*call) []*call {
	var found []*call
	for _, call := range calls {
		if call.err != nil {
			continue
		}
		found = append(found, needingReplicas(call.members)...)
		if call.answer != nil && (call.answer.Kind == wire.Granted || call.answer.Kind == wire.Renewed) {
			found = append(found, call)
		}
	}
	return found
}

// checkWait fails unless WAIT has counted so many replicas.
func checkWait(wait *redis.Cmd, replicas int) error {
	count, err := wait.Int()
	if err == nil && count < replicas {
		return wire.Refusal(fmt.Sprintf("only %d of %d replicas have acknowledged the write; check the replication", count, replicas))
	}
	return err
}
