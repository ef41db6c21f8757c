package story

import (
	"regexp"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// particulars matches the words in which lines of the same kind differ: numbers and names.
var particulars = regexp.MustCompile(`\S*\d\S*`)

// alike identifies the lines that say nearly the same about one host.
type alike struct{ host, words string }

// maxAlike is how many lines of one kind keep their full relevance score. Notes or disk calls of one
// kind become a single line if they follow each other within burst.
const (
	maxAlike = 3
	burst    = env.Second
)

// fold keeps lines that say nearly the same from filling a story. Of a burst only the last
// remains, and counts the others. Of other similar lines, earlier ones score less or nothing.
func (v *valuer) fold(found []candidate) (kept []candidate) {
	events := v.recording.Events
	next, count := make(map[alike]int), make(map[alike]int) // next has positions in kept
	for _, c := range slices.Backward(found) {
		e := &events[c.event]
		if c.worth >= most {
			kept = append(kept, c)
			continue
		}
		kind := alike{e.Host, particulars.ReplaceAllString(c.text, "")}
		note := e.Kind == recording.Noted
		disk := (e.Kind == recording.Wrote || e.Kind == recording.Synced) && len(e.Parts) == 0
		if at, ok := next[kind]; ok && (note || disk) && c.worth < aLot && events[kept[at].event].At-e.At <= burst {
			kept[at].folded++
			continue
		}
		next[kind] = len(kept)
		if note {
			kind.host = "" // notes are counted over all hosts
		}
		if count[kind]++; count[kind] > 2*maxAlike {
			c.worth = 0
		} else if count[kind] > maxAlike {
			c.worth /= 3
		}
		kept = append(kept, c)
	}
	return slices.DeleteFunc(kept, func(c candidate) bool { return c.worth < least })
}
