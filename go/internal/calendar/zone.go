package calendar

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// zone is a time zone, with a name by which other hosts find it.
type zone struct {
	name     string
	location *time.Location
}

// zoneNamed finds a zone by its name in tzdata, or by an offset such as +05:30.
func zoneNamed(name string) (zone, error) {
	// UTC must also work in an image without tzdata.
	if strings.EqualFold(name, "UTC") || name == "Etc/UTC" {
		return zone{name: "UTC", location: time.UTC}, nil
	}
	for _, layout := range []string{"-07", "-07:00", "-0700", "-07:00:00", "-070000"} {
		// Parse also accepts 60 minutes, so compare the digits with its result.
		if at, err := time.Parse(layout, name); err == nil && at.Format(layout)[1:] == name[1:] {
			return fixedZone(at), nil
		}
	}
	location, err := time.LoadLocation(name)
	if err != nil {
		location, err = time.LoadLocation(spellingInTzdata(name))
	}
	// LoadLocation accepts these names, but none of them means the same on another host.
	if err != nil || name == "" || name == "Local" || strings.EqualFold(name, "localtime") {
		return zone{}, fmt.Errorf("the time zone is %.64q; use UTC, a name like Asia/Kolkata, or an offset like +05:30; "+
			"on a host without tzdata, import time/tzdata", name)
	}
	return zone{name: location.String(), location: location}, nil
}

// spellingInTzdata corrects the case of a zone's name, as of asia/shanghai, by the host's files. It returns the name
// unchanged if there is no such file. Go cannot list the zones that time/tzdata embeds, so those need the exact case.
func spellingInTzdata(name string) string {
	var spelled string
	for part := range strings.SplitSeq(name, "/") {
		// A directory that cannot be read has no entries.
		entries, _ := os.ReadDir(path.Join(tzdataDirectory, spelled))
		index := slices.IndexFunc(entries, func(entry os.DirEntry) bool { return strings.EqualFold(entry.Name(), part) })
		if index < 0 {
			return name
		}
		spelled = path.Join(spelled, entries[index].Name())
	}
	return spelled
}

// fixedZone returns the zone that always has the offset of this time. It has the name that Rust gives it.
func fixedZone(at time.Time) zone {
	_, seconds := at.Zone()
	if seconds == 0 {
		return zone{name: "UTC", location: time.UTC}
	}
	name := strings.TrimSuffix(at.Format("-07:00:00"), ":00")
	name = strings.TrimSuffix(name, ":00")
	return zone{name: name, location: time.FixedZone(name, seconds)}
}

func (z zone) offsetAt(at time.Time) time.Duration {
	_, seconds := at.In(z.location).Zone()
	return time.Duration(seconds) * time.Second
}

// nextChange returns the first change of the clocks after one moment, and up to another.
func (z zone) nextChange(after, until time.Time) (change time.Time, isFound bool) {
	offset := z.offsetAt(after)
	for at := after; ; {
		// These bounds may also be the end of a year, or a change of the zone's abbreviation.
		_, end := at.In(z.location).ZoneBounds()
		if end.IsZero() {
			return time.Time{}, false
		}
		if !end.After(at) {
			// Beyond the changes that tzdata lists, Go ends a leap year a day early.
			end = end.Add(24 * time.Hour)
		}
		if end.After(until) || !end.After(at) {
			return time.Time{}, false
		}
		at = end.UTC()
		if z.offsetAt(at) != offset {
			return at, true
		}
	}
}

// firstReaches returns the moment at which the zone's clocks first show a wall-clock time, or jump over it.
func (z zone) firstReaches(wall time.Time) time.Time {
	for from := wall.Add(-maxOffset); ; {
		at := wall.Add(-z.offsetAt(from))
		if at.Before(from) {
			return from
		}
		change, isFound := z.nextChange(from, at)
		if !isFound {
			return at
		}
		from = change
	}
}

// equals reports whether the clocks of both zones show the same times.
func (z zone) equals(other zone) bool {
	if z.name == other.name {
		return true
	}
	for at := comparedFrom; z.offsetAt(at) == other.offsetAt(at); {
		ours, hasChange := z.nextChange(at, comparedUntil)
		theirs, _ := other.nextChange(at, comparedUntil)
		if !ours.Equal(theirs) {
			return false
		}
		if !hasChange {
			return true
		}
		at = ours
	}
	return false
}

// tzdataDirectory is where Linux, macOS and the BSDs keep a file for each zone.
const tzdataDirectory = "/usr/share/zoneinfo"

// maxOffset is more than any zone differs from UTC.
const maxOffset = 26 * time.Hour

// Zones are compared in these years. Their history does not matter to a job, and fixed bounds give every host the same
// answer.
var (
	comparedFrom  = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	comparedUntil = time.Date(2060, time.January, 1, 0, 0, 0, 0, time.UTC)
)
