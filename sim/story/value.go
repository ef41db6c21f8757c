package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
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
	// doubtful is the index of the event in which a node sent a probably wrong response, or -1.
	doubtful int
	// end is the length of the prefix of recording.Events that leads up to the failure.
	end int
	// requests holds the requests that got a response, keyed by Event.Message.
	requests map[uint64]*recording.Event
	// lastUser is the user that an operator changed last.
	lastUser string
	// rival is another record that was acknowledged at the failure's offset; see findRival.
	rival histories.Value
	// lastSessions has the session of each member at the end of the run, and memberOn has the id
	// under which each host last began to read.
	lastSessions map[int64]session
	memberOn     map[string]int64
	// struck lists the injected faults among the events seen so far.
	struck []candidate

	// The fields from here on describe the partition involved in the failure. replicas holds its
	// state on each node, and applied is the highest index that any replica has applied.
	replicas map[string]*recording.State
	applied  api.Index
	// holders is the set of nodes that have a replica of the partition at some point in the run. A
	// node leaves the set when it deletes the files of a replica that it no longer runs.
	holders map[string]bool
	// written lists each node's disk writes that contain the record involved in the failure.
	written map[string][]*recording.Part
	// reading is the set of hosts whose consumer group member currently reads the partition.
	reading map[string]bool
	// assigned has what a member and its coordinator last told each other.
	assigned map[link]string
}

// unfinished is a grace period: a message sent this close to the end of the recording does not
// count as lost, because it may still be in flight.
const unfinished = env.Second

func newValuer(r *recording.Recording, h *histories.History, s *Story, about subject, witness []histories.Index) *valuer {
	v := &valuer{
		story: s, about: about, recording: r, history: h, witness: witness, arrived: make(map[uint64]bool), told: make(map[string]int),
		replicas: make(map[string]*recording.State), written: make(map[string][]*recording.Part),
		refused: make(map[uint64]bool), reading: make(map[string]bool), assigned: make(map[link]string),
		requests: answeredRequests(r), holders: make(map[string]bool),
	}
	if v.doubtful = v.doubtfulResponse(); v.doubtful >= 0 && s.Record < 0 {
		v.about.hosts = []string{r.Events[v.doubtful].Host, r.Events[v.doubtful].Peer}
	}
	for i := range r.Events {
		e := &r.Events[i]
		if e.State != nil && r.Partition(e.State.Group) == s.Partition {
			v.holders[e.Host] = true
		}
		if e.Text == "produce answered" && len(e.Parts) > 0 && e.Parts[0].Offset < 0 {
			v.refused[e.Answers] = true
		}
		if e.Kind == recording.Arrived || e.At > r.Events[len(r.Events)-1].At-unfinished {
			v.arrived[e.Message] = true
		}
	}
	v.rival, v.lastSessions, v.memberOn = v.findRival(), v.sessions(r.Events), make(map[string]int64)
	return v
}

// Relevance scores ("worth") of events. The explanation of a failure seldom includes an event that
// scores below 80 (aLot), and never one that scores below 10 (least).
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

// once returns the text, with its relevance score the first time and with 0 later.
func (v *valuer) once(worth int, text string) (string, int) {
	if v.told[text]++; v.told[text] > 1 {
		return text, 0
	}
	return text, worth
}

// value describes event i, and returns its relevance score.
func (v *valuer) value(i int) (string, int) {
	e := &v.recording.Events[i]
	switch e.Kind {
	case recording.Started:
		return v.start(i)
	case recording.Noted:
		if isFault(e) { // faults are printed in a list of their own
			v.struck = append(v.struck, candidate{event: i, text: fault(e), worth: v.ofFault(e)})
			return "", 0
		}
		return v.note(e)
	case recording.Asked, recording.Told:
		return v.operation(i)
	case recording.Owned:
		return v.ownership(e)
	case recording.Changed:
		return v.replica(e)
	case recording.Stopped:
		delete(v.replicas, e.Host)
		if v.reading[e.Host] {
			delete(v.reading, e.Host)
			return e.Host + " ends while it reads " + v.story.Partition, v.ofGroups()
		}
		return "", 0
	case recording.Arrived:
		return "", 0
	}
	if i == v.doubtful {
		return v.circumstances(i), 2 * most
	}
	if text, worth := v.exchange(e); worth > 0 {
		return text, worth
	}
	if text, worth := v.otherProduce(e); worth > 0 {
		return text, worth
	}
	for i := range e.Parts {
		if p := &e.Parts[i]; p.Partition == v.story.Partition {
			if text, worth := v.part(e, p); worth > 0 {
				return text, worth
			}
		}
	}
	if e.Kind == recording.Sent {
		return v.message(e)
	}
	return v.file(i)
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

// part describes what an event says about the partition involved in the failure, and returns the
// event's relevance score.
func (v *valuer) part(e *recording.Event, p *recording.Part) (string, int) {
	switch {
	case p.Text == recording.Keeps, p.Text == recording.Gives, p.Text == recording.Given:
		return v.assignment(e, p)
	case v.about.members:
		return v.memberFetch(e, p)
	case strings.HasPrefix(e.Text, "remove "):
		v.holders[e.Host] = v.replicas[e.Host] != nil
		text := fmt.Sprintf("%s deletes files of its log of %s", e.Host, p.Partition)
		return v.lowerIfRepeated(aLot, text+v.stillVoter(e))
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
