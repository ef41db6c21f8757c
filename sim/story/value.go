package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// valuer describes an event in words, and gives it a worth: a score of its relevance to the
// failure. It has to get the events in order, because it keeps track of replicas and members.
type valuer struct {
	story     *Story
	about     subject
	recording *recording.Recording
	history   *histories.History
	// witness has the history indexes at which the operations that prove the failure completed.
	witness []histories.Index
	// arrived[m] is true if message m arrived, or may still be in flight at the end of the run.
	arrived map[uint64]bool
	// refused[m] is true if message m is a produce request that got an error.
	refused map[uint64]bool
	// told counts, for each text, the events so far that had this text.
	told map[string]int
	// doubtful is the event that sent the response which is probably wrong, or -1.
	doubtful int

	// The other fields are about the failure's partition. replicas has its state on each node, and
	// applied is the highest index that any of them has applied.
	replicas map[string]*recording.State
	applied  api.Index
	// written has each node's writes of entries with the story's record.
	written map[string][]*recording.Part
	// reading has the members that read the partition.
	reading map[string]bool
	// assigned has what a member and its coordinator last told each other.
	assigned map[link]string
}

// unfinished is the time before the end of the recording in which no message counts as lost,
// because it may still be under way.
const unfinished = env.Second

func newValuer(r *recording.Recording, h *histories.History, s *Story, about subject, witness []histories.Index) *valuer {
	v := &valuer{
		story: s, about: about, recording: r, history: h, witness: witness, arrived: make(map[uint64]bool), told: make(map[string]int),
		replicas: make(map[string]*recording.State), written: make(map[string][]*recording.Part),
		refused: make(map[uint64]bool), reading: make(map[string]bool), assigned: make(map[link]string),
	}
	if v.doubtful = v.doubtfulResponse(); v.doubtful >= 0 && s.Record < 0 {
		v.about.hosts = []string{r.Events[v.doubtful].Host, r.Events[v.doubtful].Peer}
	}
	for i := range r.Events {
		e := &r.Events[i]
		if e.Text == "produce answered" && len(e.Parts) > 0 && e.Parts[0].Offset < 0 {
			v.refused[e.Answers] = true
		}
		if e.Kind == recording.Arrived || e.At > r.Events[len(r.Events)-1].At-unfinished {
			v.arrived[e.Message] = true
		}
	}
	return v
}

// Relevance scores ("worth") of events. An event that scores below aLot seldom gets into a story,
// and one below least never does.
const (
	most   = 100
	aLot   = 80
	some   = 50
	little = 20
	least  = 10
)

// lowerIfRepeated returns the text and its relevance score: worth, divided by the number of times
// that this text has occurred.
func (v *valuer) lowerIfRepeated(worth int, text string) (string, int) {
	v.told[text]++
	return text, worth / v.told[text]
}

// value describes event i, and returns its relevance score.
func (v *valuer) value(i int) (string, int) {
	e := &v.recording.Events[i]
	switch e.Kind {
	case recording.Started:
		if e.At > v.recording.Ready { // the initial starts are not worth a line
			return v.lowerIfRepeated(little, e.Host+" starts")
		}
		return "", 0
	case recording.Noted:
		return v.note(e)
	case recording.Asked, recording.Told:
		return v.operation(i)
	case recording.Owned:
		return v.ownership(e)
	case recording.Changed:
		return v.replica(e)
	case recording.Stopped:
		delete(v.replicas, e.Host)
		delete(v.reading, e.Host)
		return "", 0
	case recording.Arrived:
		return "", 0
	}
	if i == v.doubtful {
		return v.circumstances(i), 2 * most
	}
	for i := range e.Parts {
		if p := &e.Parts[i]; p.Partition == v.story.Partition {
			if text, worth := v.part(e, p); worth > 0 {
				return text, worth
			}
		}
	}
	if e.Kind == recording.Sent && slices.Contains(v.about.hosts, e.Host) && slices.Contains(v.about.hosts, e.Peer) && e.Text != "" {
		return v.lowerIfRepeated(some, fmt.Sprintf("%s sends %s: %s", e.Host, e.Peer, shorten(e.Text+parts(e))))
	}
	return "", 0
}

// operation describes the end of an operation, and returns its relevance score. The score is 0
// unless the operation is one of those that prove the failure, or belongs to a member of a consumer
// group.
func (v *valuer) operation(i int) (string, int) {
	e := &v.recording.Events[i]
	if !slices.Contains(v.witness, e.Index) {
		return v.memberOperation(e)
	}
	text := operation(v.history, e.Host, e.Index, v.story.Record)
	if sent := v.response(i); sent >= 0 {
		text = fmt.Sprintf("%s (%s answered)", text, v.recording.Events[sent].Host)
	}
	return text, 2 * most
}

// firstTerm is the text of a note about the first leader of a raft group. A new group's log begins
// in term 1, so its first election is for term 2.
const firstTerm = "in term 2"

// note describes a note in the recording, such as a node's report about a partition.
func (v *valuer) note(e *recording.Event) (string, int) {
	if isFault(e) {
		return "", 0 // the story lists faults separately
	}
	text := strings.TrimSpace(e.Host + " " + e.Text)
	worth := little
	if slices.Contains(v.about.hosts, e.Host) {
		worth = some
	}
	if len(e.Parts) > 0 {
		p := &e.Parts[0]
		text = strings.TrimSpace(fmt.Sprintf("%s of %s %s", text, p.Partition, p.Text))
		switch v.story.Partition {
		case p.Partition:
			return v.lowerIfRepeated(aLot, text)
		case "":
			if p.Text != firstTerm || e.Text != testbed.BecameLeader {
				return v.lowerIfRepeated(little, text)
			}
		}
		return "", 0 // it is about another partition
	}
	switch {
	case strings.Contains(e.Text, "loses power") && v.story.Partition == "":
		return text, worth
	case strings.Contains(e.Text, "loses power"), strings.HasPrefix(e.Text, recording.SyncFailed):
		return text, aLot
	case strings.HasPrefix(e.Text, "leadership of partitions changed"):
		return "", 0 // the partitions' own notes say more
	case strings.HasPrefix(e.Text, testbed.NodeStopped):
		return "", 0 // the note that the node ends has the same words
	case e.At < v.recording.Ready && strings.HasPrefix(e.Text, testbed.NodeServes):
		return "", 0
	}
	return v.lowerIfRepeated(worth, text)
}

// part describes what an event says about the failure's partition.
func (v *valuer) part(e *recording.Event, p *recording.Part) (string, int) {
	switch {
	case p.Text == recording.Keeps, p.Text == recording.Gives, p.Text == recording.Given:
		return v.assignment(e, p)
	case v.about.members:
		return v.memberFetch(e, p)
	case strings.HasPrefix(e.Text, "remove "):
		return v.lowerIfRepeated(aLot, fmt.Sprintf("%s deletes files of its log of %s", e.Host, p.Partition))
	case e.Kind == recording.Wrote && strings.HasPrefix(e.Text, "create "):
		return v.segment(e, p)
	case e.Kind == recording.Wrote:
		v.noteWrite(e.Host, p)
	}
	return v.record(e, p)
}

// ofDisks returns the relevance score of a write or sync of the record that the failure is about.
// The score is low if the history checker found the failure, because an oracle would usually have
// caught a durability bug first.
func (v *valuer) ofDisks() int {
	if len(v.witness) > 0 {
		return little
	}
	return aLot
}
