package story

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/recording"
)

// handOver is the recorded text of the raft message that transfers leadership.
const handOver = "is to lead now"

// roleChange describes the term with which a replica starts, if the failure is about votes, and a
// leader that steps down before the failure's record is committed. Otherwise it returns "".
func (v *valuer) roleChange(e *recording.Event, before *recording.State) string {
	now, writes := e.State, v.written[e.Host]
	switch {
	case before == nil && v.about.votes && v.about.names(e.Host):
		return fmt.Sprintf("%s opens its replica %d of %s in term %d", e.Host, now.Replica, v.story.Partition, now.Term)
	case before != nil && before.Role == leader && now.Role != leader && len(writes) > 0 && writes[0].Last > now.Committed:
		return fmt.Sprintf("%s steps down as leader of %s; entry %d stays in its log, and may still be committed", e.Host, v.story.Partition, writes[0].Last)
	}
	return ""
}

// handOvers says how often a leader has told another replica to take over in its current term.
func (v *valuer) handOvers(host string, last *recording.State) string {
	count := 0
	for i := range v.end {
		e := &v.recording.Events[i]
		if e.Host != host {
			continue
		}
		if s := e.State; s != nil && s.Group == last.Group && s.Term != last.Term {
			count = 0
		}
		for j := range e.Parts {
			if p := &e.Parts[j]; p.Partition == v.story.Partition && p.Text == handOver {
				count++
			}
		}
	}
	if count == 0 {
		return "; in this term it never tells another replica to take over"
	}
	return fmt.Sprintf("; in this term it tells another replica to take over %d times", count)
}

// voterList matches the voters in a failure message, such as "voters [n1 (replica 1)]".
var voterList = regexp.MustCompile(`has voters \[[^]]*`)

// stillVoter returns a remark if the failure message lists the replica on the host of e as a voter,
// and that replica is never seen after e. Otherwise it returns "".
func (v *valuer) stillVoter(e *recording.Event) string {
	s := v.replicas[e.Host]
	if s == nil || !strings.Contains(voterList.FindString(v.story.Detail), fmt.Sprintf("%s (replica %d)", e.Host, s.Replica)) {
		return ""
	}
	if slices.ContainsFunc(v.recording.Events[:v.end], func(m recording.Event) bool {
		return m.At > e.At && m.Host == e.Host && m.State != nil && m.State.Group == s.Group
	}) {
		return ""
	}
	return fmt.Sprintf("; its replica %d still counts as a voter", s.Replica)
}
