package job

// The runners of the tables in testing/jobs, whose README.md describes them.

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/calendar"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

func init() { invariant.IsChecked = true }

func TestCalendarCases(t *testing.T) {
	b := &bench{T: t}
	b.runTable("calendars.txt", b.runCalendarLine)
}

func TestRecordCases(t *testing.T) {
	b := &bench{T: t}
	b.runTable("records.txt", b.runRecordLine)
}

func TestLoopCases(t *testing.T) {
	b := &bench{T: t}
	b.runTable("loops.txt", b.runLoopLine)
}

func TestTickCases(t *testing.T) {
	b := &bench{T: t}
	b.runTable("ticks.txt", b.runTickLine)
}

// bench runs one table.
type bench struct {
	*testing.T
	// line is the line that is being run, with its place.
	line   string
	rules  Rules
	record *wire.Record
	// last is the last run of any kind, and waited how long after its beginning a call reads the records.
	last   *wire.Record
	waited time.Duration
	// called is the time of the latest call, and due the run that it found due.
	called time.Time
	due    *Due
	// loop has begun at the time began.
	loop  Loop
	began time.Time
}

func (b *bench) runTable(name string, run func(line string)) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		b.Skip("the cases are in the repository, and not in the Go module")
	}
	text, err := os.ReadFile(filepath.Join(checkout, "testing/jobs", name))
	b.ok(err)
	for i, line := range strings.Split(string(text), "\n") {
		if line != "" && !strings.HasPrefix(line, "#") {
			b.line = fmt.Sprintf("%s:%d: %s", name, i+1, line)
			run(line)
		}
	}
	if b.line == "" {
		b.Fatalf("%s has no cases", name)
	}
}

func (b *bench) runTickLine(line string) {
	given, wanted, _ := strings.Cut(line, " => ")
	parsed, err := calendar.OfScheduler(given, "UTC")
	part, isRefused := strings.CutPrefix(wanted, "refused: ")
	if !isRefused {
		b.ok(err)
		b.expect(parsed.Expression(), wanted)
	} else if err == nil || !strings.Contains(strings.ToLower(err.Error()), part) {
		b.Errorf("%s: got the error %v", b.line, err)
	}
}

func (b *bench) runCalendarLine(line string) {
	word, text, _ := strings.Cut(line, ": ")
	zone, expression, _ := strings.Cut(text, " ")
	switch word {
	case "refused":
		_, err := calendar.New(expression, zone)
		b.expect(err != nil, true)
	case "schedule":
		b.setSchedule(text)
	case "recorded":
		b.expect(b.rules.Calendar.Zone()+" "+b.rules.Calendar.Expression(), text)
	case "tolerance":
		b.rules.Tolerance = b.seconds(text)
	case "at":
		words := strings.Fields(text)
		period := b.rules.at(b.time(words[0]))
		b.expect(b.rules.Scheduled(period.number).UTC(), b.time(words[2]))
		b.expect(period.ends.UTC(), b.time(words[3]))
	case "equals", "differs":
		b.expect(b.rules.Calendar.Means(expression, zone), word == "equals")
	default:
		b.Fatalf("%s: unknown word", b.line)
	}
}

func (b *bench) runRecordLine(line string) {
	word, text, _ := strings.Cut(line, ": ")
	switch word {
	case "case":
		*b = bench{T: b.T, line: b.line}
	case "cron":
		b.setSchedule(text)
	case "every":
		b.rules = Rules{Periods: Periods{Length: b.seconds(text)}}
	case "name":
		b.rules = Rules{Periods: Periods{Name: text, Keep: 24 * time.Hour}}
	case "retries":
		b.rules.Retries = b.number(text)
	case "force":
		b.rules.IsForced = text == "yes"
	case "tolerance":
		b.rules.Tolerance = b.seconds(text)
	case "keep":
		b.rules.Keep = b.seconds(text)
	case "was":
		b.rules.Former = append(b.rules.Former, b.calendar(text))
	case "record":
		b.record = wire.ParseRecord(b.stored(text))
		b.expect(b.record != nil, true)
	case "last":
		b.last = wire.ParseRecord(b.stored(text))
		b.expect(b.last != nil, true)
	case "waited":
		b.waited = b.seconds(text)
	default:
		b.runRecordCheck(word, text)
	}
}

func (b *bench) runLoopLine(line string) {
	word, text, _ := strings.Cut(line, ": ")
	switch word {
	case "case":
		b.record = nil
	case "begins":
		b.loop = Loop{CatchUp: 10 * time.Minute, Holder: "me"}
		b.began = b.time(text)
	case "catch-up":
		b.loop.CatchUp = b.seconds(text)
	case "settled":
		b.loop.Pass(b.called)
	case "read":
		at, wanted, _ := strings.Cut(text, " => ")
		b.called = b.time(at)
		b.loop.Rules = b.rules
		latest, next := b.loop.Around(b.called)
		verb := "tries "
		scheduled, shouldTry := b.loop.ShouldTry(wire.Reading{Record: b.record, Now: b.called}, latest, b.began)
		if !shouldTry {
			b.loop.Pass(b.called)
			verb, scheduled = "waits for ", next
		}
		cut := strings.LastIndex(wanted, " ") + 1
		b.expect(verb, wanted[:cut])
		b.expect(scheduled.UTC(), b.time(wanted[cut:]))
	default:
		b.runRecordLine(line)
	}
}

func (b *bench) runRecordCheck(word, text string) {
	switch word {
	case "stored as":
		b.expect(b.rules.RecordName(), text)
	case "unreadable":
		b.expect(wire.ParseRecord(b.stored(text)) == nil, true)
	case "overtakes":
		run, wanted, _ := strings.Cut(text, " => ")
		b.expect(HasOvertaken(wire.ParseRecord(b.stored(run)), 900, b.record), wanted == "yes")
	case "call":
		at, wanted, _ := strings.Cut(text, " => ")
		b.expect(b.call(b.time(at)), wanted)
	case "start":
		b.expect(b.start().String(), b.stored(text))
	case "withdrawal":
		b.expect(b.due.Withdrawal(b.start()).String(), b.stored(text))
	case "expires in":
		keep, _ := b.due.Periods.KeepFor(b.start().Period, b.called)
		b.expect(keep, b.seconds(text))
	case "due again in":
		b.expect(b.rules.DueAgainIn(b.record.Period, b.called), b.seconds(strings.Replace(text, "none", "0", 1)))
	case "off schedule":
		b.checkOffSchedule(text == "yes")
	default:
		b.Fatalf("%s: unknown word", b.line)
	}
}

func (b *bench) checkOffSchedule(isWanted bool) {
	_, isFar := b.rules.OffSchedule(b.called)
	if isWanted && !isFar {
		// Rust also warns on a day that only Kubernetes schedules. Go must refuse such an expression instead.
		_, err := calendar.OfScheduler(b.rules.Calendar.Expression(), b.rules.Calendar.Zone())
		b.expect(err != nil, true)
		return
	}
	b.expect(isFar, isWanted)
}

func (b *bench) call(at time.Time) (result string) {
	var err error
	b.called = at
	now := at.Add(b.waited)
	b.due, err = b.rules.DueRun(b.record, at, now)
	switch {
	case err != nil:
		return "refused"
	case b.due != nil && b.rules.Clashes(b.last, b.record, at, now):
		return "clashes"
	case b.due != nil:
		return "due"
	case b.record.State == wire.RunSucceeded:
		return "done"
	default:
		return "failed"
	}
}

func (b *bench) start() wire.Record {
	if b.due == nil {
		b.Fatalf("%s: no run is due", b.line)
	}
	return b.due.Start(900, "me")
}

func (b *bench) setSchedule(text string) {
	b.rules = Rules{Periods: Periods{Calendar: b.calendar(text), Tolerance: time.Minute}}
}

func (b *bench) calendar(text string) *calendar.Calendar {
	zone, expression, _ := strings.Cut(text, " ")
	parsed, err := calendar.New(expression, zone)
	b.ok(err)
	return parsed
}

// stored replaces the times in a record by their numbers.
func (b *bench) stored(text string) string {
	words := strings.Split(text, " ")
	if len(words) > 1 && strings.Contains(words[1], "T") {
		words[1] = fmt.Sprint(b.time(words[1]).Unix())
	}
	for _, place := range []int{0, 7} {
		if len(words) > place && strings.Contains(words[place], "T") {
			words[place] = fmt.Sprint(b.time(words[place]).UnixMicro())
		}
	}
	return strings.Join(words, " ")
}

func (b *bench) time(text string) time.Time {
	parsed, err := time.Parse(time.RFC3339Nano, text)
	b.ok(err)
	return parsed.UTC()
}

func (b *bench) seconds(text string) time.Duration {
	return time.Duration(b.number(text)) * time.Second
}

func (b *bench) number(text string) int64 {
	number, err := strconv.ParseInt(text, 10, 64)
	b.ok(err)
	return number
}

func (b *bench) ok(err error) {
	if err != nil {
		b.Fatalf("%s: %v", b.line, err)
	}
}

func (b *bench) expect(got, wanted any) {
	if got != wanted {
		b.Errorf("%s: got %v, want %v", b.line, got, wanted)
	}
}
