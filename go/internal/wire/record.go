package wire

// The records of a job's runs, and the requests that read and write them.

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// RunState is the state of a run in its record.
type RunState string

// The states of a run. One that has only started is still running, or its client has died or lost the lock.
const (
	RunStarted   RunState = "started"
	RunSucceeded RunState = "succeeded"
	RunFailed    RunState = "failed"
)

// Record is the record of a job's run.
type Record struct {
	FencingToken int64
	// Period is the period's index since 1970, the scheduled time in Unix seconds for a cron schedule, or zero for a
	// named period.
	Period  int64
	Attempt int64
	State   RunState
	// TookMillis is set once the run has ended.
	TookMillis int64
	// ExitCode is set only if a command has failed with one.
	ExitCode *int32
	// Holder is the percent-encoded label of the client.
	Holder string
	// Schedule is nil unless the run had a cron schedule.
	Schedule *Schedule
}

// Schedule is the cron schedule in a record.
type Schedule struct {
	// Ends is the end of the run's period, which a host can respect even if it does not know the zone.
	Ends             time.Time
	Zone, Expression string
}

// String returns the record as it is stored.
func (r Record) String() string {
	took := "-"
	if r.State != RunStarted {
		took = digits(r.TookMillis)
	}
	code := "-"
	if r.State == RunFailed && r.ExitCode != nil {
		code = digits(int64(*r.ExitCode))
	}
	text := fmt.Sprintf("%d %d %d %s %s %s %s", r.FencingToken, r.Period, r.Attempt, r.State, took, code, r.Holder)
	if r.Schedule == nil {
		return text
	}
	return fmt.Sprintf("%s %d %s %s", text, r.Schedule.Ends.UnixMicro(), r.Schedule.Zone, r.Schedule.Expression)
}

// ParseRecord returns nil for anything but a record in its one valid spelling.
func ParseRecord(text string) *Record {
	words := replyFields(strings.SplitN(text, " ", 10))
	record := &Record{
		FencingToken: words.Number(0),
		Period:       words.Number(1),
		Attempt:      words.Number(2),
		State:        RunState(words.Text(3)),
		TookMillis:   words.Number(4),
		Holder:       words.Text(6),
	}
	if words.Text(5) != "-" {
		code := int32(words.Number(5))
		record.ExitCode = &code
	}
	if len(words) > 7 {
		record.Schedule = &Schedule{Ends: time.UnixMicro(words.Number(7)), Zone: words.Text(8), Expression: words.Text(9)}
	}
	isKnown := record.State == RunStarted || record.State == RunSucceeded || record.State == RunFailed
	isInRange := record.FencingToken > 0 && min(record.Period, record.TookMillis, words.Number(7)) >= 0 &&
		record.Attempt == int64(uint32(record.Attempt))
	if !isKnown || !isInRange || len(text) > maxRecordBytes || record.String() != text {
		return nil
	}
	return record
}

// ReadRecord reads the record with this name, and the server's clock.
type ReadRecord struct{ Lock, Name string }

// Reading answers a [ReadRecord].
type Reading struct {
	// Now is the time by the server's clock.
	Now time.Time
	// Record is nil if there is none.
	Record *Record
}

func (r ReadRecord) Key() string { return r.Lock }

func (ReadRecord) Script() *Script { return ReadRecordScript }

func (r ReadRecord) Encode(bool) Call {
	return scriptCall(ReadRecordScript, []string{r.Lock, RecordKey(r.Lock, r.Name)}, nil)
}

func decodeReading(number string, fields replyFields) (Answer, error) {
	micros, err := strconv.ParseInt(fields.Text(1), 10, 64)
	if fields.Text(0) != number || err != nil {
		return Answer{}, ErrStrayReply
	}
	reading := &Reading{Now: time.UnixMicro(micros), Record: ParseRecord(fields.Text(2))}
	return Answer{Kind: Inspected, Reading: reading}, nil
}

// WriteRecord writes a record and its copy at "last", if the token holds the lock.
type WriteRecord struct {
	Lock, Name, Token string
	Record            Record
	// Keep is the TTL of the record, and KeepLast that of its copy.
	Keep, KeepLast time.Duration
}

func (w WriteRecord) Key() string { return w.Lock }

func (WriteRecord) Script() *Script { return WriteRecordScript }

func (w WriteRecord) Encode(bool) Call {
	// The wire format has the schedule only in the job's own record, and not in the copy.
	last := w.Record
	last.Schedule = nil
	keys := []string{w.Lock, RecordKey(w.Lock, w.Name), RecordKey(w.Lock, LastRun)}
	return newCall(WriteRecordScript, keys, w.Token, w.Record.String(), millis(w.Keep), millis(w.KeepLast),
		wordIf(w.Record.Schedule != nil, last.String()))
}

// LastRun names the copy of the record of a job's last run, in any kind of period.
const LastRun = "last"

// RecordKey returns the key of a job's record with this name.
func RecordKey(lock, name string) string { return derivedKey(lock, "run."+name) }

const maxRecordBytes = 1023
