package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/sim/recording"
)

// silence is a series of consecutive messages from one host to another that were all lost.
type silence struct {
	first, count int // the event of the first message, and the number of messages
}

// Limits on the silences that a story mentions.
const (
	// fewest is how many consecutive messages a link must lose to be mentioned.
	fewest = 10
	// mostSilences is the maximum number of such links.
	mostSilences = 4
)

// silences describes the links that lose every message from some point until the end of the run.
// The link with the most lost messages comes first. Such links often explain why a cluster does not
// recover. Messages to a stopped host count only if the failure is about that host or the
// sending client, because a removed node never receives anything.
func silences(f *facts) (found []candidate) {
	r := f.recording
	lasting := make(map[link]*silence)
	ended := make(map[string]bool)
	for i := range r.Events {
		e := &r.Events[i]
		at := link{e.Host, e.Peer}
		switch {
		case e.Kind == recording.Started, e.Kind == recording.Stopped:
			ended[e.Host] = e.Kind == recording.Stopped
		case e.Kind != recording.Sent:
		case f.arrived[e.Message]:
			// f.arrived also includes all messages of the run's last second, which may still be in
			// flight. Only an earlier message proves that the link works.
			if e.At <= r.Events[len(r.Events)-1].At-unfinished {
				delete(lasting, at)
			}
		case lasting[at] == nil:
			lasting[at] = &silence{i, 1}
		default:
			lasting[at].count++
		}
	}
	links := slices.SortedFunc(maps.Keys(lasting), func(a, b link) int {
		return cmp.Or(-cmp.Compare(lasting[a].count, lasting[b].count), cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to))
	})
	for _, at := range links {
		if ended[at.from] || ended[at.to] && !f.about.names(at.to) && (recording.IsNode(at.from) || !f.about.names(at.from)) {
			continue
		}
		if s := lasting[at]; s.count >= fewest && len(found) < mostSilences {
			found = append(found, candidate{event: s.first, text: fmt.Sprintf("from here on nothing that %s sends to %s arrives: %d messages", at.from, at.to, s.count), worth: most})
		}
	}
	return found
}
