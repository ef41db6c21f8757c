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

// parseTime returns a date or time in ISO 8601 as a number of the units of its logical type.
func parseTime(logicalType, text string) (*big.Rat, error) {
	kind, unitName, _ := strings.Cut(strings.TrimPrefix(logicalType, "local-"), "-")
	unit := map[string]time.Duration{"": day, "millis": time.Millisecond, "micros": time.Microsecond, "nanos": 1}[unitName]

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
