package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// findRival returns the record that was first acknowledged at the failure's offset, apart from the
// failure's own record. It returns histories.Unreadable if there is none.
func (v *valuer) findRival() histories.Value {
	for i := range v.recording.Events {
		e := &v.recording.Events[i]
		if e.Text != "produce answered" || len(e.Parts) == 0 || v.story.Record < 0 {
			continue
		}
		p := &e.Parts[0]
		nth := int(v.story.Offset - p.Offset)
		if p.Partition == v.story.Partition && p.Offset >= 0 && nth >= 0 && nth < len(p.Values) && !slices.Contains(p.Values, v.story.Record) {
			return p.Values[nth]
		}
	}
	return histories.Unreadable
}

// otherProduce describes a produce request that carries v.rival, or that takes the failure's record
// to another partition. It also returns the relevance score, which is 0 for other events.
func (v *valuer) otherProduce(e *recording.Event) (string, int) {
	if e.Text != "produce" || len(e.Parts) == 0 || v.story.Record < 0 || v.refused[e.Message] {
		return "", 0
	}
	p := &e.Parts[0]
	place, elsewhere := p.Partition, p.Partition != v.story.Partition
	if elsewhere {
		place = "another partition, " + place
	}
	if v.rival >= 0 && slices.Contains(p.Values, v.rival) || elsewhere && slices.Contains(p.Values, v.story.Record) {
		return v.lowerIfRepeated(most, fmt.Sprintf("%s sends %s, to %s for %s", e.Host, p.Text, e.Peer, place))
	}
	return "", 0
}
