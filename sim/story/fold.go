package story

import (
	"regexp"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// particulars matches the words in which lines of the same kind differ: numbers and names.
var particulars = regexp.MustCompile(`\S*\d\S*`)

// alike is a map key that groups near-duplicate lines of a story: those about the same host, with
// the same text apart from numbers and names.
type alike struct{ host, words string }

// Limits on near-duplicate lines.
const (
	// maxAlike is how many near-duplicate lines keep their full relevance score.
	maxAlike = 3
	// burst is the time window within which near-duplicate log messages or disk operations merge
	// into one line.
	burst = env.Second
)

// fold keeps near-duplicate lines from filling a story. Log messages or disk operations that repeat
// in quick succession merge into the last one, which gets a repeat count. Among other
// near-duplicates, the earlier ones get a lower relevance score or are dropped.
func fold(f *facts, found []candidate) (kept []candidate) {
	events := f.recording.Events
	next, count := make(map[alike]int), make(map[alike]int) // next[k] is an index into kept
	for _, c := range slices.Backward(found) {
		e := &events[c.event]
		if c.worth >= most {
			kept = append(kept, c)
			continue
		}
		kind := alike{e.Host, particulars.ReplaceAllString(c.text, "")}
		if file := written.FindStringSubmatch(e.Text); file != nil && len(e.Parts) == 0 {
			kind.words += file[1] // keep different files apart
		}
		note := e.Kind == recording.Noted
		disk := (e.Kind == recording.Wrote || e.Kind == recording.Synced) && len(e.Parts) == 0
		if at, ok := next[kind]; ok && (note || disk) && c.worth < aLot && events[kept[at].event].At-e.At <= burst {
			kept[at].folded++
			continue
		}
		next[kind] = len(kept)
		if note {
			kind.host = "" // count similar log messages together, whichever host logged them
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
