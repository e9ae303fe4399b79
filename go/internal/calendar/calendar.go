// Package calendar finds the times that cron expressions schedule in a time zone, by the rules of docs/schedules.md.
// The tables in testing/jobs keep it equal to the calendar of the Rust library.
package calendar

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Calendar is the cron expressions of a job, in a time zone.
type Calendar struct {
	lines []expression
	zone  zone
}

// New reads a schedule as `tenure once` does: expressions with ";" between them. A prefix such as CRON_TZ=UTC must
// agree with the zone.
func New(expressions, zoneName string) (*Calendar, error) {
	return parse(expressions, zoneName, parseExpression)
}

func parse(expressions, zoneName string, parseLine func(string) (expression, error)) (*Calendar, error) {
	c := &Calendar{}
	prefix, _ := splitZone(expressions)
	leastBytes := 0
	for line := range strings.SplitSeq(expressions, ";") {
		ownPrefix, rest := splitZone(line)
		if ownPrefix != prefix {
			return nil, refused(expressions, "a job has one time zone, so give each expression the same prefix")
		}
		// Parsing is slow, so refuse a huge schedule before that.
		leastBytes += leastRecordedBytes(rest)
		if leastBytes > maxBytes {
			return nil, tooLong(len(expressions))
		}
		parsed, err := parseLine(rest)
		if err != nil {
			return nil, err
		}
		c.lines = append(c.lines, parsed)
	}
	if length := len(c.Expression()); length > maxBytes {
		return nil, tooLong(length)
	}
	var err error
	if c.zone, err = zoneNamed(zoneName); err != nil {
		return nil, err
	}
	if prefix != "" && !c.IsIn(prefix) {
		return nil, fmt.Errorf("the time zone is %.64q in the expression, but %.64q beside it; name the same one", prefix, zoneName)
	}
	return c, nil
}

// leastRecordedBytes returns a lower bound on the length of a line in a job's record, which may leave out spaces and a
// first field of zero seconds.
func leastRecordedBytes(line string) (length int) {
	for word := range strings.FieldsSeq(strings.TrimLeft(line, "0")) {
		length += len(word)
	}
	return length
}

func tooLong(length int) error {
	return fmt.Errorf("the cron expression is %d bytes long; it may have %d bytes; shorten its lists with ranges and steps",
		length, maxBytes)
}

// splitZone returns the zone in a prefix such as CRON_TZ=Asia/Tokyo, or "", and the rest of the line without
// the spaces around it.
func splitZone(line string) (zoneName, rest string) {
	line = strings.TrimSpace(line)
	end := strings.IndexFunc(line, unicode.IsSpace)
	if end < 0 {
		end = len(line)
	}
	variable, zoneName, _ := strings.Cut(line[:end], "=")
	if zoneName == "" || (variable != "CRON_TZ" && variable != "TZ") {
		return "", line
	}
	return zoneName, strings.TrimSpace(line[end:])
}

// Expression returns the expressions as a job's record has them.
func (c *Calendar) Expression() string {
	var texts []string
	for _, line := range c.lines {
		texts = append(texts, line.text)
	}
	return strings.Join(texts, "; ")
}

// Zone returns the zone's name as a job's record has it.
func (c *Calendar) Zone() string { return c.zone.name }

// In returns a moment in the calendar's zone.
func (c *Calendar) In(at time.Time) time.Time { return at.In(c.zone.location) }

// IsIn reports whether this host knows the named zone, and its clocks show the same times as the calendar's.
func (c *Calendar) IsIn(zoneName string) bool {
	other, err := zoneNamed(zoneName)
	return err == nil && other.equals(c.zone)
}

// Means reports whether a recorded schedule has the same times as this one. It is false for one that this host cannot
// read.
func (c *Calendar) Means(expressions, zoneName string) bool {
	if expressions == c.Expression() && zoneName == c.Zone() {
		return true
	}
	other, err := New(expressions, zoneName)
	return err == nil && haveSameTimes(c.lines, other.lines) && c.zone.equals(other.zone)
}

func haveSameTimes(ours, theirs []expression) bool {
	if slices.ContainsFunc(ours, expression.hasEveryHour) != slices.ContainsFunc(theirs, expression.hasEveryHour) {
		return false
	}
	for day := range allDays() {
		if timesOn(day, ours) != timesOn(day, theirs) {
			return false
		}
	}
	return true
}

// timesOn returns the minutes that any of the lines matches, for each hour of a day.
func timesOn(d day, lines []expression) (byHour [24]values) {
	for _, line := range lines {
		if !line.matches(d) {
			continue
		}
		for hour := range byHour {
			if line.values[hours].has(hour) {
				byHour[hour] |= line.values[minutes]
			}
		}
	}
	return byHour
}

// Next returns the first scheduled time after this moment.
func (c *Calendar) Next(after time.Time) time.Time {
	var times []time.Time
	for _, line := range c.lines {
		if line.hasEveryHour() {
			times = append(times, c.firstShown(line, after.UTC()))
		} else {
			times = append(times, c.firstReached(line, after.UTC()))
		}
	}
	return slices.MinFunc(times, time.Time.Compare)
}

// firstShown returns the first later moment at which the zone's clocks show a matching time.
func (c *Calendar) firstShown(line expression, after time.Time) time.Time {
	for from := after.Add(time.Nanosecond); ; {
		offset := c.zone.offsetAt(from)
		at := line.firstAfter(from.Add(offset - time.Nanosecond)).Add(-offset)
		change, isFound := c.zone.nextChange(from, at)
		if !isFound {
			return at
		}
		from = change
	}
}

// firstReached returns the first later moment at which the zone's clocks reach a matching time for the first time, or
// jump over it.
func (c *Calendar) firstReached(line expression, after time.Time) time.Time {
	wall := after.Add(c.zone.offsetAt(after))
	for {
		wall = line.firstAfter(wall)
		if at := c.zone.firstReaches(wall); at.After(after) {
			return at
		}
	}
}

// Latest returns the latest scheduled time up to this moment, or the start of 1970 if there was none since. It is a
// binary search with Next, so that the two agree even where the clocks change.
func (c *Calendar) Latest(at time.Time) time.Time {
	var latest int64
	for high := at.Unix(); latest < high; {
		middle := latest + (high-latest)/2
		if next := c.Next(time.Unix(middle, 0)); next.After(at) {
			high = middle
		} else {
			latest = next.Unix()
		}
	}
	return time.Unix(latest, 0).UTC()
}

// ScheduledFor returns the scheduled time that a call belongs to: the next one if the call is early by at most the
// tolerance, and otherwise the latest one.
func (c *Calendar) ScheduledFor(call time.Time, tolerance time.Duration) time.Time {
	next := c.Next(call)
	if c.OpensAt(next, tolerance).After(call) {
		return c.Latest(call)
	}
	return next
}

// OpensAt returns the earliest moment at which a call belongs to a scheduled time. That is the tolerance before it, but
// at most halfway back to the previous one.
func (c *Calendar) OpensAt(scheduled time.Time, tolerance time.Duration) time.Time {
	previous := c.Latest(scheduled.Add(-time.Second))
	return scheduled.Add(-min(tolerance, scheduled.Sub(previous)/2))
}

// maxBytes limits a job's expressions together, since the record of each run contains them.
const maxBytes = 200
