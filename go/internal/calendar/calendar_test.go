package calendar

// internal/job runs the cases that Go shares with Rust.

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// From some year on, tzdata has only a rule for a zone's changes. Go then reports other bounds for its offsets.
func TestDaylightSavingGoesOnBeyondTheListedChanges(t *testing.T) {
	for _, expression := range []string{"0 0 1 7 *", "0 * 1 7 *"} {
		c, err := New(expression, "America/New_York")
		if err != nil {
			t.Fatal(err)
		}
		for _, after := range []time.Time{
			time.Date(2040, time.August, 1, 0, 0, 0, 0, time.UTC),
			time.Date(2040, time.December, 31, 12, 0, 0, 0, time.UTC),
		} {
			if got := c.In(c.Next(after)).Format(time.RFC3339); got != "2041-07-01T00:00:00-04:00" {
				t.Errorf("%q after %v: got %s", expression, after, got)
			}
		}
	}
}

func TestAFormerScheduleMayHaveSecondsAnotherZoneAndAnyDays(t *testing.T) {
	for given, wanted := range map[string]string{
		"0 0 3 * * *":                  "UTC 0 3 * * *",
		"CRON_TZ=Asia/Tokyo 0 3 * * *": "Asia/Tokyo 0 3 * * *",
		"0 0 */2 * 1":                  "UTC 0 0 */2 * 1",
	} {
		c, err := Former(given, "UTC")
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Zone() + " " + c.Expression(); got != wanted {
			t.Errorf("%q: got %q, want %q", given, got, wanted)
		}
	}
}

// Allocations stand in for time and memory, which a test cannot measure reliably.
func TestAHugeScheduleIsRefusedBeforeItIsParsed(t *testing.T) {
	const repeats = 10_000
	for name, given := range map[string]string{
		"lines":  strings.Repeat("0 3 31 12 *;", repeats) + "0 3 * * *",
		"list":   strings.Repeat("0/5,", repeats) + "0 3 * * *",
		"fields": strings.Repeat("1 ", repeats),
	} {
		var err error
		allocations := testing.AllocsPerRun(1, func() { _, err = OfScheduler(given, "UTC") })
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("is %d bytes long", len(given))) {
			t.Errorf("%s: got the error %v", name, err)
		}
		if allocations >= repeats {
			t.Errorf("%s: %v allocations", name, allocations)
		}
	}
}

func TestTheLimitCountsOnlyWhatIsRecorded(t *testing.T) {
	line := "CRON_TZ=America/Argentina/Buenos_Aires " + strings.Repeat("0", 300) + strings.Repeat(" ", 300) + "0 3 * * *"
	longest := strings.Repeat(line+";", 17) + line + ",1,2"
	c, err := OfScheduler(longest, "America/Argentina/Buenos_Aires")
	if err != nil || len(c.Expression()) != maxBytes {
		t.Errorf("got %v, %v", c, err)
	}
	_, err = OfScheduler(strings.TrimSuffix(longest, "2")+"02", "America/Argentina/Buenos_Aires")
	if err == nil || !strings.Contains(err.Error(), "is 201 bytes long") {
		t.Errorf("got the error %v", err)
	}
}
