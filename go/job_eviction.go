package tenure

// The start of a job at a server that may have evicted the job's record.

import (
	"example.com/tenure/internal/eviction"
	"example.com/tenure/internal/job"
	"example.com/tenure/internal/transport"
)

// ruleOutEviction fails if the run may look due only because the server has evicted the job's record.
func (c *jobCall) ruleOutEviction(due *job.Due) error {
	if due == nil || !c.mayBeEvicted || c.rules.IsForced || eviction.IsOnTime(c.read.Now, due.Scheduled()) {
		return nil
	}
	return c.lock.failure(beginningJob, ErrUnavailable, evictedRecord{address: c.lock.client.primary.PrimaryOf(c.lock.key)})
}

// evictedRecord is the error of a job whose record may have been evicted. Retrying cannot fix it, so it ends a wait.
type evictedRecord struct{ address string }

func (e evictedRecord) Error() string {
	return "the job may have run in this period: " + e.address + " has evicted keys, perhaps the job's record; " +
		"force the job if it has not run; for later runs, " + transport.EvictionAdvice
}

func (evictedRecord) IsPermanent() bool { return true }
