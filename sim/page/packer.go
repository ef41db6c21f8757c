package page

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// packer converts a run into the compact form that the page's JavaScript reads.
type packer struct {
	data data
	name recording.Naming
	// texts and records map a value to its index in data.Texts and data.Records, respectively.
	texts   map[string]int
	records map[histories.Value]int
	// hosts[name] is true if the host has a lane (its own timeline in the page's diagram).
	hosts map[string]bool
	// sent[m] is the position of the event in which message m was sent.
	sent map[uint64]int
	// asked[p] is the position of the event in which process p began its latest operation.
	asked map[histories.Process]int
	// last is the time of the last event, and healed the time at which all faults ended.
	last, healed int64
}

func newPacker(name recording.Naming) *packer {
	return &packer{
		name:  name,
		data:  data{Texts: []string{""}, Records: []string{""}},
		texts: map[string]int{"": 0}, records: make(map[histories.Value]int),
		hosts: make(map[string]bool), sent: make(map[uint64]int), asked: make(map[histories.Process]int), healed: -1,
	}
}

func (p *packer) text(s string) int {
	n, ok := p.texts[s]
	if !ok {
		n = len(p.data.Texts)
		p.texts[s] = n
		p.data.Texts = append(p.data.Texts, s)
	}
	return n
}

func (p *packer) record(v histories.Value) int {
	n, ok := p.records[v]
	if !ok {
		n = len(p.data.Records)
		p.records[v] = n
		p.data.Records = append(p.data.Records, p.name(v))
	}
	return n
}

// addEvents appends the events of a recording to p.data.Events, interleaved with the events of
// consumer group members from the client history. It returns the new index of each event of the
// recording.
func (p *packer) addEvents(r *recording.Recording, history *told) []int {
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind != recording.Noted || recording.IsNode(e.Host) {
			p.hosts[e.Host] = true
		}
	}
	history.findMembers(r)
	moved := make([]int, len(r.Events))
	for i := range r.Events {
		e := &r.Events[i]
		at := micros(e.At - r.Ready)
		for _, m := range history.membersUntil(e, histories.Time(e.At-r.Ready)) {
			p.hosts[m.event.Host] = true
			p.addEvent(&m.event, min(max(micros(m.event.At), p.last+1), at), m.partition)
		}
		moved[i] = len(p.data.Events.Kind)
		switch {
		case e.Kind == recording.Asked || e.Kind == recording.Told:
			told := history.operation(e)
			p.addEvent(&told, at, "")
			p.noteOperation(history, e, moved[i])
		case e.Kind == recording.Owned:
			p.addEvent(history.memberNote(e), at, "")
		case e.State != nil:
			p.addEvent(e, at, r.Partition(e.State.Group))
		default:
			p.addEvent(e, at, "")
		}
	}
	p.addTransactions(r, history, moved)
	return moved
}

// addTransactions fills p.data.Transactions. moved has the new index of each event of the recording.
func (p *packer) addTransactions(r *recording.Recording, history *told, moved []int) {
	index := make(map[histories.Txn]int)
	for _, s := range r.Steps(&histories.History{Events: history.events}) {
		if _, known := index[s.Txn]; !known {
			index[s.Txn], p.data.Transactions = len(index), append(p.data.Transactions, transaction{})
		}
		t := &p.data.Transactions[index[s.Txn]]
		t.Events = append(t.Events, moved[s.Event])
		if e := &r.Events[s.Event]; e.Kind == recording.Asked {
			for _, v := range history.calls[e.Index].Values {
				t.Records = append(t.Records, p.record(v))
			}
		}
	}
}

// noteOperation sets the flags and the brief text of a client's operation, and links its end to its
// beginning. It is called for both events. The argument n is the index of the event e in p.data.Events.
func (p *packer) noteOperation(history *told, e *recording.Event, n int) {
	if int(e.Index) >= len(history.events) {
		return
	}
	h, to := &history.events[e.Index], &p.data.Events
	if h.Op == histories.Produce {
		to.Flags[n] |= flagProduce
	}
	if h.Kind == histories.Fail || h.Kind == histories.Info {
		to.Flags[n] |= flagFailed
	}
	to.Brief[n] = p.text(history.brief(e.Index))
	if e.Kind == recording.Asked {
		p.asked[h.Process] = n
	} else if from, ok := p.asked[h.Process]; ok {
		to.Begun[n] = n - from
	}
}

// kinds maps each kind of event to the number by which the page's JavaScript knows it.
var kinds = map[recording.Kind]int{
	recording.Sent: 0, recording.Arrived: 1, recording.Wrote: 2, recording.Synced: 3, recording.Changed: 4,
	recording.Started: 5, recording.Stopped: 6, recording.Noted: 7, recording.Asked: 8, recording.Told: 9,
}

// addEvent appends an event to p.data.Events. If e.State is set, the last argument names the
// partition that the state belongs to.
func (p *packer) addEvent(e *recording.Event, at int64, partition string) {
	to, n := &p.data.Events, len(p.data.Events.Kind)
	host, text := p.laneAndText(e.Host, e.Text)
	if e.Name == recording.Healed {
		p.healed = at
	}
	to.After, p.last = append(to.After, at-p.last), at
	to.Kind = append(to.Kind, kinds[e.Kind])
	to.Host, to.Peer = append(to.Host, host), append(to.Peer, p.text(e.Peer))
	to.Begun, to.Text = append(to.Begun, p.eventsSinceSent(e, n)), append(to.Text, p.text(text))
	to.Brief, to.Flags = append(to.Brief, 0), append(to.Flags, flagIf(e.Asks(recording.Produce) || e.Responds(recording.Produce), flagProduce))
	to.Parts = append(to.Parts, len(e.Parts))
	for i := range e.Parts {
		p.part(&e.Parts[i])
	}
	if e.State != nil {
		p.state(e.State, partition)
	}
}

func flagIf(condition bool, flag int) int {
	if condition {
		return flag
	}
	return 0
}

// eventsSinceSent returns, for the arrival of a message, how many events earlier the message was
// sent. For other events it returns 0. If e sends a message, eventsSinceSent remembers n, the index
// of e, for the arrival.
func (p *packer) eventsSinceSent(e *recording.Event, n int) int {
	if e.Kind == recording.Sent {
		p.sent[e.Message] = n
	} else if from, ok := p.sent[e.Message]; ok && e.Kind == recording.Arrived {
		return n - from
	}
	return 0
}

// laneAndText returns the lane (the timeline in the page's diagram) and the text for an event that
// happened to a host. A fault may also hit, for example, a partition or all links. These have no
// lane, so laneAndText puts their names into the text.
func (p *packer) laneAndText(host, text string) (int, string) {
	if host == "" || p.hosts[host] {
		return p.text(host), text
	}
	return 0, host + ": " + text
}

func (p *packer) part(part *recording.Part) {
	to := &p.data.Parts
	to.Partition, to.Text = append(to.Partition, p.text(part.Partition)), append(to.Text, p.text(part.Text))
	to.First, to.Last = append(to.First, int64(part.First)), append(to.Last, int64(part.Last))
	to.Offset, to.Quiet = append(to.Offset, int64(part.Offset)), append(to.Quiet, flagIf(part.Has(recording.TagHeartbeat), 1))
	runs, next := 0, -1
	for _, v := range part.Values {
		record := p.record(v)
		if record == next {
			to.Records[len(to.Records)-1]++
		} else {
			to.Records = append(to.Records, record, 1)
			runs++
		}
		next = record + 1
	}
	to.Runs = append(to.Runs, runs)
}

func (p *packer) state(s *recording.State, partition string) {
	to := &p.data.States
	to.Partition, to.Role = append(to.Partition, p.text(partition)), append(to.Role, p.text(s.Role))
	to.Term = append(to.Term, int64(s.Term))
	to.Written, to.Synced = append(to.Written, int64(s.Written)), append(to.Synced, int64(s.Synced))
	to.Committed, to.Applied = append(to.Committed, int64(s.Committed)), append(to.Applied, int64(s.Applied))
	to.Offset = append(to.Offset, int64(s.Offset))
}

// faults returns the faults of a history, with the times at which they began and ended.
func (p *packer) faults(h *histories.History) (all []fault) {
	if h == nil {
		return nil
	}
	open := make(map[string][]int) // indexes of the faults that have not ended yet, by name
	for _, e := range h.Notes() {
		n, at := e.Note, micros(env.Time(e.Time))
		if n.Op != histories.Fault {
			continue
		}
		if n.Phase == histories.End {
			for i, begun := range open[n.Name] {
				if target := all[begun]; n.Target == "" || p.data.Texts[target.Host] == hostOf(n.Target) || target.Host == 0 {
					all[begun].To = at
					open[n.Name] = append(open[n.Name][:i:i], open[n.Name][i+1:]...)
					break
				}
			}
			continue
		}
		host, text := p.laneAndText(hostOf(n.Target), n.Name)
		f := fault{Host: host, Text: p.text(text), From: at, To: at}
		if n.Phase == histories.Begin {
			f.To = -1
			open[n.Name] = append(open[n.Name], len(all))
		}
		all = append(all, f)
	}
	for i := range all {
		if f := &all[i]; f.To < 0 && f.From <= p.healed {
			f.To = p.healed
		}
	}
	return all
}

// hostOf returns the short name of the host that is a fault's target. For "n3:9092" and for
// "node 3" this is n3.
func hostOf(target string) string {
	if number, ok := strings.CutPrefix(target, "node "); ok && !strings.Contains(number, " ") {
		return "n" + number
	}
	return recording.Name(env.Endpoint(target))
}
