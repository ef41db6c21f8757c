package story

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/recording"
)

// alike is a map key that groups near-duplicate lines of a story: those about the same kind of event
// on the same host.
type alike struct {
	host, name, file string
	kind             recording.Kind
	operation        histories.Op
	request          recording.Request
	response         bool
	code             api.Code
	write            disk.Kind
	// tag and entries describe what the event says about the failure's partition.
	tag     recording.Tag
	entries bool
}

func alikeOf(f *facts, e *recording.Event) alike {
	a := alike{host: e.Host, name: e.Name, kind: e.Kind}
	switch {
	case e.Kind == recording.Asked || e.Kind == recording.Told || e.Kind == recording.Owned:
		a.operation = f.history.Events[e.Index].Op
	case e.Call != nil:
		a.request, a.response, a.code = e.Call.Request, e.Call.Response, e.Call.Code
	case e.File != nil && len(e.Parts) == 0:
		a.write, a.file = e.File.Op, e.File.Name
	case e.File != nil:
		a.write = e.File.Op
	}
	if i := slices.IndexFunc(e.Parts, func(p recording.Part) bool { return p.Partition == f.about.partition }); i >= 0 {
		if a.entries = e.Parts[i].First > 0; len(e.Parts[i].Tags) > 0 {
			a.tag = e.Parts[i].Tags[0]
		}
	}
	return a
}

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
		kind := alikeOf(f, e)
		note := e.Kind == recording.Noted
		io := (e.Kind == recording.Wrote || e.Kind == recording.Synced) && len(e.Parts) == 0
		if at, ok := next[kind]; ok && (note || io) && c.worth < aLot && events[kept[at].event].At-e.At <= burst {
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
