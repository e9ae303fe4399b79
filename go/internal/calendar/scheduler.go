package calendar

// Expressions as an application's scheduler has them, such as robfig/cron.

import (
	"cmp"
	"fmt"
	"strings"
)

// OfScheduler is [New] for the expressions that a scheduler ticks by. They may begin with a field of zero seconds. It
// refuses those that schedulers read differently from cron, since the job would skip most ticks.
func OfScheduler(expressions, zoneName string) (*Calendar, error) {
	c, err := parse(expressions, zoneName, parseWithSeconds)
	if err != nil {
		return nil, err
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
		return expression{}, refused(given, "a schedule has whole minutes, so its seconds must be 0; for shorter periods, use Every")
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
