package calendar

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// values has a bit for each value that a field matches.
type values uint64

func (v values) has(value int) bool { return v&(1<<value) != 0 }

// field describes one of the five fields of an expression.
type field struct {
	name, advice string
	// first and last bound the field's values. openEnd is where a step such as 5/15 ends.
	first, last, openEnd int
	// names stand for the values from first on.
	names []string
}

// The places of the fields in an expression.
const (
	minutes = iota
	hours
	days
	months
	weekdays
)

var fields = [...]field{
	minutes: {name: "minute", first: 0, last: 59, openEnd: 59, advice: "use 0 to 59, as in 30, 0-29, */15 or 0,30"},
	hours:   {name: "hour", first: 0, last: 23, openEnd: 23, advice: "use 0 to 23, as in 7, 9-17, */6 or 8,20"},
	days:    {name: "day of month", first: 1, last: 31, openEnd: 31, advice: "use 1 to 31, as in 1, 1-7, */2 or 1,15"},
	months: {
		name: "month", first: 1, last: 12, openEnd: 12,
		advice: "use 1 to 12 or jan to dec, as in 1, jan-mar, */3 or 6,12",
		names:  strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec"),
	},
	weekdays: {
		name: "day of week", first: 0, last: 7, openEnd: 6,
		advice: "use 0 to 7 (both are Sunday) or sun to sat, as in 1, mon-fri or sat,sun",
		names:  strings.Fields("sun mon tue wed thu fri sat"),
	},
}

// parse returns the values of a list such as 1,5-9/2, and its spelling in a crontab.
func (f field) parse(list string) (all values, spelled string, err error) {
	items := strings.Split(list, ",")
	for i := range items {
		items[i] = f.respell(items[i])
		matched := f.parseItem(items[i])
		if matched == 0 {
			return 0, "", fmt.Errorf("the cron expression's %s is %.64q; %s", f.name, list, f.adviceFor(items[i]))
		}
		all |= matched
	}
	return all, strings.Join(items, ","), nil
}

// adviceFor says what to write instead of an invalid item.
func (f field) adviceFor(item string) string {
	if f.name == fields[days].name && strings.EqualFold(item, "L") {
		return "L, the last day, is not supported; use the first day of the next month, as in '0 3 1 * *', " +
			"or see docs/schedules.md"
	}
	return f.advice
}

// respell rewrites the forms that only Kubernetes knows: ? becomes *, and 5/15 becomes 5-59/15.
func (f field) respell(item string) string {
	span, step, hasStep := strings.Cut(item, "/")
	switch {
	case item == "?":
		return "*"
	case span == "?":
		return f.steps(step)
	case hasStep && span != "*" && !strings.Contains(span, "-"):
		return fmt.Sprintf("%s-%d/%s", span, f.openEnd, step)
	default:
		return item
	}
}

// steps spells a step through the whole field as a range.
func (f field) steps(step string) string { return fmt.Sprintf("%d-%d/%s", f.first, f.openEnd, step) }

// parseItem returns the values of one item of a list, or none if it is invalid.
func (f field) parseItem(item string) values {
	span, stepText, hasStep := strings.Cut(item, "/")
	step := 1
	if hasStep {
		step = parseNumber(stepText)
	}
	from, to := f.parseSpan(span)
	// The Rust library refuses a step that leads beyond 16 bits, so it could not read such a record.
	if step < 1 || from+step > math.MaxUint16 || from < f.first || to > f.last {
		return 0
	}
	var matched values
	for value := from; value <= to; value += step {
		matched |= 1 << value
	}
	return matched
}

// parseSpan returns the bounds of a star, a range or a single value. An invalid bound is negative.
func (f field) parseSpan(span string) (from, to int) {
	if span == "*" {
		return f.first, f.last
	}
	start, end, isRange := strings.Cut(span, "-")
	from = f.parseValue(start)
	if !isRange {
		return from, from
	}
	to = f.parseValue(end)
	// A range such as fri-sun ends at 7, the second Sunday. But sun-sun is only one day.
	if to == 0 && strings.EqualFold(end, "sun") && !strings.EqualFold(start, "sun") {
		to = f.last
	}
	return from, to
}

func (f field) parseValue(text string) int {
	if index := slices.Index(f.names, strings.ToLower(text)); index >= 0 {
		return f.first + index
	}
	return parseNumber(text)
}

// parseNumber returns -1 for anything but a number of up to 16 bits.
func parseNumber(text string) int {
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return -1
	}
	return int(number)
}
