package calendar

// Expressions as an application's scheduler has them, such as robfig/cron.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// OfScheduler is [New] for the expressions that a scheduler ticks by. They may begin with a field of zero seconds. It
// refuses those that schedulers read differently from cron, since the job would skip most ticks.
func OfScheduler(expressions, zoneName string) (*Calendar, error) {
	c, err := parse(expressions, zoneName, parseWithSeconds)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(strings.Split(expressions, ";"), hasOpenStepOfWeekdays) {
		return nil, refused(expressions, fmt.Sprintf("a step from a day of the week ends on Saturday in some schedulers, "+
			"and on Sunday in others; write a range, as in '%s'", c.Expression()))
	}
	theirs := &Calendar{}
	for _, line := range c.lines {
		theirs.lines = append(theirs.lines, line.inScheduler())
	}
	if theirs.Expression() != c.Expression() && !haveSameTimes(c.lines, theirs.lines) {
		return nil, refused(expressions, fmt.Sprintf(
			"cron needs both of its day fields to match, but schedulers need only one; write '%s' for their meaning", theirs.Expression()))
	}
	return c, nil
}

// hasOpenStepOfWeekdays reports whether the day of the week of a valid line has a step such as 1/2, which may or may
// not reach Sunday.
func hasOpenStepOfWeekdays(line string) bool {
	words := strings.Fields(line)
	for item := range strings.SplitSeq(words[len(words)-1], ",") {
		start, _, isStep := strings.Cut(item, "/")
		if isStep && !slices.Contains([]string{"*", "?", "0"}, start) && !strings.Contains(start, "-") {
			return true
		}
	}
	return false
}

// Former reads a job's earlier schedule, which may begin with a field of zero seconds. It is in the zone of its prefix,
// or else in the given one.
func Former(expressions, zoneName string) (*Calendar, error) {
	prefix, _ := splitZone(expressions)
	return parse(expressions, cmp.Or(prefix, zoneName), parseWithSeconds)
}

func parseWithSeconds(given string) (expression, error) {
	words := strings.Fields(given)
	if len(words) != 1+len(fields) {
		return parseExpression(given)
	}
	seconds, rest := words[0], words[1:]
	// Amazon EventBridge has six fields too, and always a ? in one of its day fields.
	if strings.Contains(seconds+rest[minutes]+rest[hours]+rest[months], "?") {
		return expression{}, refused(given, "its last field seems to be a year; leave that out")
	}
	if parseNumber(seconds) != 0 {
		return expression{}, refused(given, "a schedule has whole minutes, so its seconds must be 0; write 0 in the scheduler too, or use Every for an interval of seconds")
	}
	return parseFields(rest)
}

// inScheduler returns the expression as Kubernetes and robfig/cron read it. If a day field is */2, they need only one
// of the day fields to match. Writing the step as a range gives cron the same meaning.
func (e expression) inScheduler() expression {
	words := strings.Fields(e.text)
	if len(words) != len(fields) {
		return e
	}
	for _, place := range []int{days, weekdays} {
		if step, isStep := strings.CutPrefix(words[place], "*/"); isStep && step != "1" {
			words[place] = fields[place].steps(step)
		}
	}
	e.text = strings.Join(words, " ")
	e.needsBothDays = strings.HasPrefix(words[days], "*") || strings.HasPrefix(words[weekdays], "*")
	return e
}
