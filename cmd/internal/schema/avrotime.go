package schema

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

const (
	day       = 24 * time.Hour
	timeOfDay = "15:04:05.999999999"
	localTime = time.DateOnly + "T" + timeOfDay
)

// belowNanoseconds matches digits that time.Parse would drop.
var belowNanoseconds = regexp.MustCompile(`[.,]\d{9}0*[1-9]`)

var units = map[string]time.Duration{"": day, "millis": time.Millisecond, "micros": time.Microsecond, "nanos": time.Nanosecond}

// kindOf splits a logical type into "date", "time" or "timestamp", and its unit.
func kindOf(logicalType string) (kind string, unit time.Duration) {
	kind, unitName, _ := strings.Cut(strings.TrimPrefix(logicalType, "local-"), "-")
	return kind, units[unitName]
}

// formatTime is the reverse of parseTime. It fails outside a day, or outside the years 0 to 9999.
func formatTime(logicalType string, ticks int64, s style) (text string, ok bool) {
	const firstSecond, lastSecond = -62_167_219_200, 253_402_300_799
	kind, unit := kindOf(logicalType)
	seconds, nanoseconds := ticks*int64(day/time.Second), int64(0) // a date has 32 bits
	if kind != "date" {
		perSecond := int64(time.Second / unit)
		seconds = ticks / perSecond
		nanoseconds = ticks % perSecond * int64(unit)
	}
	if seconds < firstSecond || seconds > lastSecond {
		return "", false
	}
	t := time.Unix(seconds, nanoseconds).UTC()
	layout := time.RFC3339Nano
	switch {
	case kind == "time":
		return t.Format(timeOfDay), ticks >= 0 && ticks < int64(day/unit)
	case s == forRules:
	case kind == "date":
		layout = time.DateOnly
	case strings.HasPrefix(logicalType, "local-"):
		layout = localTime
	}
	return t.Format(layout), t.Year() >= 0
}

// parseTime returns a date or time in ISO 8601 as a number of the units of its logical type.
func parseTime(logicalType, text string) (*big.Rat, error) {
	kind, unit := kindOf(logicalType)

	// Stories show dates and local times with a Z, so a feed may too. Any other zone would move them.
	layouts, example := []string{time.RFC3339Nano}, "2027-01-05T12:30:00Z"
	switch {
	case kind == "date":
		layouts, example = []string{time.DateOnly, localTime + "Z"}, "2027-01-05"
	case kind == "time":
		layouts, example = []string{timeOfDay, "15:04"}, "12:30:00"
	case strings.HasPrefix(logicalType, "local-"):
		layouts, example = []string{localTime, localTime + "Z"}, "2027-01-05T12:30:00"
	}
	for _, layout := range layouts {
		t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
		if err != nil {
			continue
		}
		if kind == "time" {
			t = t.AddDate(1970, 0, 0)
		}
		ticks := big.NewRat(t.Unix(), 1)
		ticks.Add(ticks, big.NewRat(int64(t.Nanosecond()), int64(time.Second)))
		ticks.Mul(ticks, big.NewRat(int64(time.Second), int64(unit)))
		if !ticks.IsInt() || belowNanoseconds.MatchString(text) {
			return nil, fmt.Errorf("%.40q is more exact than a %s", text, logicalType)
		}
		return ticks, nil
	}
	return nil, fmt.Errorf("%.40q is no %s; write a number, or a text such as %q", text, logicalType, example)
}
