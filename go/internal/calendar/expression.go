package calendar

import (
	"fmt"
	"iter"
	"strings"
	"time"
)

// expression is one line of a crontab, as Debian's cron reads it. It deals in wall-clock times, which it represents as
// times in UTC.
type expression struct {
	// text is the spelling in a job's record.
	text   string
	values [len(fields)]values
	// needsBothDays says that a day must match the day of the month and the day of the week, and not only one of them.
	needsBothDays bool
}

var nicknames = map[string]string{
	"@hourly":   "0 * * * *",
	"@daily":    "0 0 * * *",
	"@midnight": "0 0 * * *",
	"@weekly":   "0 0 * * 0",
	"@monthly":  "0 0 1 * *",
	"@yearly":   "0 0 1 1 *",
	"@annually": "0 0 1 1 *",
}

func parseExpression(given string) (expression, error) {
	words := strings.Fields(given)
	if len(words) > 0 && words[0] == "@every" {
		return expression{}, refused(given, "that names no fixed times, so use Every, or five fields such as '*/5 * * * *'")
	}
	if len(words) == 1 && strings.HasPrefix(words[0], "@") {
		return parseNickname(words[0])
	}
	if len(words) != len(fields) {
		return expression{}, refused(given, "it needs five fields (minute, hour, day of month, month, day of week), as in '30 7 * * *'")
	}
	return parseFields(words)
}

func parseNickname(nickname string) (expression, error) {
	meaning, isKnown := nicknames[strings.ToLower(nickname)]
	if !isKnown {
		return expression{}, refused(nickname, "use five fields, or @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually")
	}
	parsed, err := parseFields(strings.Fields(meaning))
	parsed.text = nickname
	return parsed, err
}

func parseFields(words []string) (e expression, err error) {
	spelled := make([]string, len(fields))
	for place, field := range fields {
		e.values[place], spelled[place], err = field.parse(words[place])
		if err != nil {
			return expression{}, err
		}
	}
	if e.values[weekdays].has(7) {
		e.values[weekdays] |= 1 << time.Sunday
	}
	e.text = strings.Join(spelled, " ")
	e.needsBothDays = strings.HasPrefix(spelled[days], "*") || strings.HasPrefix(spelled[weekdays], "*")
	for day := range allDays() {
		if e.matches(day) {
			return e, nil
		}
	}
	return expression{}, fmt.Errorf("the cron expression's day of month is %.64q; that day never comes in the months given", words[days])
}

func refused(given, advice string) error {
	return fmt.Errorf("the cron expression is %.200q; %s", strings.TrimSpace(given), advice)
}

// day is what an expression asks of a date.
type day struct {
	month   time.Month
	ofMonth int
	ofWeek  time.Weekday
}

// allDays yields each date of a leap year with each day of the week.
func allDays() iter.Seq[day] {
	return func(yield func(day) bool) {
		for date := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC); date.Year() == 2000; date = date.AddDate(0, 0, 1) {
			for weekday := time.Sunday; weekday <= time.Saturday; weekday++ {
				if !yield(day{month: date.Month(), ofMonth: date.Day(), ofWeek: weekday}) {
					return
				}
			}
		}
	}
}

func (e expression) matches(d day) bool {
	if !e.values[months].has(int(d.month)) {
		return false
	}
	byDate := e.values[days].has(d.ofMonth)
	byWeekday := e.values[weekdays].has(int(d.ofWeek))
	if e.needsBothDays {
		return byDate && byWeekday
	}
	return byDate || byWeekday
}

// hasEveryHour reports whether the expression matches all 24 hours. When daylight saving time changes, it is then due
// in each hour that really passes.
func (e expression) hasEveryHour() bool { return e.values[hours] == 1<<24-1 }

// firstAfter returns the first matching wall-clock time after this one. There always is one, since parsing refuses a
// day that never comes.
func (e expression) firstAfter(wall time.Time) time.Time {
	wall = wall.Truncate(time.Minute).Add(time.Minute)
	for {
		switch {
		case !e.matches(day{month: wall.Month(), ofMonth: wall.Day(), ofWeek: wall.Weekday()}):
			wall = wall.Truncate(24 * time.Hour).Add(24 * time.Hour)
		case !e.values[hours].has(wall.Hour()):
			wall = wall.Truncate(time.Hour).Add(time.Hour)
		case !e.values[minutes].has(wall.Minute()):
			wall = wall.Add(time.Minute)
		default:
			return wall
		}
	}
}
