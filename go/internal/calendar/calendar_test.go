package calendar

// internal/job runs the cases that Go shares with Rust.

import (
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
