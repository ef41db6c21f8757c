package recording

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/histories"
)

// Write is a log entry of a transaction: a batch or a marker.
type Write struct {
	Group    api.GroupID    `json:"group"`
	Index    api.Index      `json:"index"`
	Producer api.ProducerID `json:"producer"`
	// Number is the coordinator's number of the transaction, which is not that in the history.
	Number uint64 `json:"number"`
	Marker bool   `json:"marker,omitempty"`
	Commit bool   `json:"commit,omitempty"`
	// First is the first record of a batch.
	First histories.Value `json:"first,omitempty"`
}

// Decision returns "commit" or "abort".
func Decision(commit bool) string {
	if commit {
		return "commit"
	}
	return "abort"
}

// addWrite adds an entry to p.Writes if it belongs to a transaction, and a marker to p.Text too.
func (r *reader) addWrite(p *Part, e *raftpb.Entry) {
	data, ok := partition.Batch(e.GetData())
	if !ok || p.Group == api.MetaGroup || e.GetType() != raftpb.EntryNormal {
		return
	}
	w := Write{Group: p.Group, Index: api.Index(e.GetIndex()), Number: uint64(partition.TransactionNumber(e.GetData()))}
	if w.Number == 0 {
		return
	}
	if m, ok := batch.ParseMarker(data); ok {
		w.Producer, w.Marker, w.Commit = m.Producer, true, m.Commit
		p.Text += fmt.Sprintf(" (%s marker of producer %d)", Decision(m.Commit), m.Producer)
	} else if values := r.values(data); len(values) > 0 {
		w.Producer, w.First = batch.TransactorOf(data), values[0]
	}
	p.Writes = append(p.Writes, w)
}

// Step is an event in the life of a transaction of the history.
type Step struct {
	Event int
	Txn   histories.Txn
	// Write is the entry, if the event is the first write of a batch or a marker to a disk.
	Write *Write
}

// Steps returns the steps of all transactions, in order: their clients' operations, the requests and
// responses about them, and their log entries. The response to a late request, and a late marker,
// belong to the transaction that they meet.
func (r *Recording) Steps(h *histories.History) []Step {
	t := tracker{
		ofProcess: make(map[histories.Process]histories.Txn), ofHost: make(map[string]histories.Txn),
		ofValue: make(map[histories.Value]histories.Txn), ofID: make(map[string]histories.Txn), ofLog: make(map[Write]Step),
		ids: make(map[api.ProducerID]string), asked: make(map[uint64]string), written: make(map[Write]bool),
	}
	for i := range r.Events {
		switch e := &r.Events[i]; {
		case (e.Kind == Asked || e.Kind == Told) && int(e.Index) < len(h.Events):
			t.add(Step{Event: i, Txn: t.operation(e.Host, &h.Events[e.Index])})
		case e.Call != nil:
			t.add(Step{Event: i, Txn: t.message(e)})
		case e.Kind == Wrote:
			for j := range e.Parts {
				t.addWrites(i, e.Parts[j].Writes)
			}
		}
	}
	return t.steps
}

// tracker follows transactions through a recording.
type tracker struct {
	steps []Step
	// The latest transaction of each process, client, record and transactional id.
	ofProcess map[histories.Process]histories.Txn
	ofHost    map[string]histories.Txn
	ofValue   map[histories.Value]histories.Txn
	ofID      map[string]histories.Txn
	// ofLog has each producer's last batch in each group. Its keys have no other fields.
	ofLog map[Write]Step
	// ids and asked have the transactional id of each producer and request.
	ids     map[api.ProducerID]string
	asked   map[uint64]string
	written map[Write]bool
}

func (t *tracker) add(s Step) {
	if s.Txn != 0 {
		t.steps = append(t.steps, s)
	}
}

func (t *tracker) operation(host string, e *histories.Event) histories.Txn {
	if c := e.Call; c != nil {
		t.ofProcess[e.Process], t.ofHost[host] = c.Txn, max(t.ofHost[host], c.Txn)
		for _, v := range c.Values {
			t.ofValue[v] = c.Txn
		}
	}
	return t.ofProcess[e.Process]
}

func (t *tracker) message(e *Event) histories.Txn {
	id := e.Call.Transactor
	switch {
	case e.Call.Response:
		return t.ofID[t.asked[e.Answers]]
	case e.Asks(WriteMarker):
		id = t.ids[e.Call.Producer]
	case id == "":
		return 0
	case e.Asks(Produce) && len(e.Parts) > 0 && len(e.Parts[0].Values) > 0:
		t.ofID[id] = max(t.ofID[id], t.ofValue[e.Parts[0].Values[0]])
	case e.Asks(AddToTransaction) || e.Asks(CommitOffsets):
		t.ofID[id] = max(t.ofID[id], t.ofHost[e.Host])
	}
	t.ids[e.Call.Producer], t.asked[e.Message] = id, id
	return t.ofID[id]
}

func (t *tracker) addWrites(event int, writes []Write) {
	for i, w := range writes {
		if t.written[w] {
			continue
		}
		t.written[w] = true
		key := Write{Group: w.Group, Producer: w.Producer}
		if !w.Marker {
			t.ofLog[key] = Step{event, t.ofValue[w.First], &writes[i]}
		}
		if last := t.ofLog[key]; last.Write != nil && w.Number <= last.Write.Number {
			t.add(Step{event, last.Txn, &writes[i]})
		}
	}
}
