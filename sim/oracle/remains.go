package oracle

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Remains is what the survivors of a lost majority hold. The oracle takes it from their journals and
// from its own logs, and shares no code with package recovery.
type Remains struct {
	// Meta is the state after the most up-to-date log of the meta group.
	Meta *meta.State
	// lastConfirmed is the newest topic whose creation that log's journal shows to be committed.
	lastConfirmed api.TopicID
	// Logs has the most up-to-date log of each group of which a survivor has one.
	Logs map[api.GroupID]*Remnant
	// Decided says whether a transaction commits, if the survivors' files still show it.
	Decided map[Transaction]bool
	// MayCommit has the transactions whose commit any coordinator has logged.
	MayCommit map[Transaction]bool
}

// Transaction identifies a transaction. The zero value stands for none.
type Transaction = transactionID

// TransactionOf returns a producer's transaction with a number.
func TransactionOf(producer api.ProducerID, number api.TransactionNumber) Transaction {
	return Transaction{producer, number}
}

// Remnant is a survivor's log of a group, with all its entries applied, committed or not.
type Remnant struct {
	Host env.Endpoint
	// Last and Term are those of the last entry.
	Last api.Index
	Term api.Term
	// Partition is the state of a partition with records, and Shard that of a shard. The other is nil.
	Partition *partition.State
	Shard     *consumergroup.State
	// Batches are all that the partition has ever had, without markers.
	Batches []Batch
	// Ended says of each transaction with a marker in this log whether it committed.
	Ended map[Transaction]bool
	// shared is the last index up to which the log equals the committed one.
	shared api.Index
	// image is the journal's part of the log.
	image *image
}

// Batch is a batch of records in a log.
type Batch struct {
	Base        api.Offset
	Data        []byte
	Transaction Transaction
}

// Remains reads the logs of stopped nodes. At least one must have a log of the meta group.
func (o *Oracle) Remains(survivors []env.Endpoint) *Remains {
	r := &Remains{Logs: make(map[api.GroupID]*Remnant), Decided: make(map[Transaction]bool), MayCommit: make(map[Transaction]bool)}
	for t, d := range o.decisions { //detvet:allow maporder one map is filled from another
		r.MayCommit[t] = d.commit
	}
	for _, name := range survivors {
		h := o.hosts.byName[name]
		h.written.stale = true
		for _, id := range o.Groups() {
			for _, im := range h.written.logs(id) {
				log, best := h.remnantOf(o.groups[id], im), r.Logs[id]
				if log != nil && (best == nil || cmp.Or(cmp.Compare(log.Term, best.Term), cmp.Compare(log.Last, best.Last)) > 0) {
					r.Logs[id] = log
				}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.Logs)) {
		r.replay(o.groups[id], o.hosts.byName[r.Logs[id].Host])
	}
	return r
}

// Confirms reports whether the survivors can tell that the creation of one of Meta's topics was committed.
func (r *Remains) Confirms(t *meta.Topic) bool {
	return t.ID <= r.lastConfirmed || slices.ContainsFunc(t.Partitions, func(p *meta.Partition) bool { return r.Logs[p.Group] != nil })
}

// remnantOf returns the extent of one of a host's logs of a group, or nil if the image has none.
func (h *host) remnantOf(g *group, im *image) *Remnant {
	if im == nil || im.lastInSegments() == 0 || g.last() == 0 {
		return nil
	}
	log := &Remnant{Host: h.name, image: im, Last: im.end(), shared: min(im.lastInSegments(), g.last()), Ended: make(map[Transaction]bool)}
	for log.shared < g.last() && im.term(log.shared+1) == g.term(log.shared+1) {
		log.shared++
	}
	log.Term = max(im.term(log.Last), g.term(log.shared))
	return log
}

// replay applies the most up-to-date log of a group, which a given host has.
func (r *Remains) replay(g *group, h *host) {
	var m machine
	_ = m.begin(g.id, &g.first) // it has succeeded before
	log, markers := r.Logs[g.id], []Batch(nil)
	confirm := func(index api.Index) {
		if m.meta() != nil && index <= h.written.image(g.id).hard.Commit {
			r.lastConfirmed = m.meta().LastTopic()
		}
	}
	confirm(0)
	for i, f := range h.entriesOf(g, log) {
		if f.Type != raftpb.EntryNormal {
			continue
		}
		_, base := m.bounds(0)
		index := g.first.Index + 1 + api.Index(i)
		did := m.apply(index, f.Data)
		confirm(index)
		if s := did.decided; s != nil && isCommit(s.Phase) {
			r.MayCommit[Transaction{s.Marker.ID, s.Number}] = true
		}
		if m.partition() == nil || did.count == 0 {
			continue
		}
		if data, restored := batchesOf(f.Data); restored {
			log.addRestored(data)
		} else if did.marker {
			log.Ended[did.transaction], markers = did.commit, append(markers, Batch{base, data, did.transaction})
		} else {
			log.Batches = append(log.Batches, Batch{base, data, did.transaction})
		}
	}
	log.Partition, log.Shard, r.Meta = m.partition(), m.groups(), cmp.Or(m.meta(), r.Meta)
	for _, b := range markers {
		if b.Base >= log.Partition.CleanPoint() {
			r.Decided[b.Transaction] = log.Ended[b.Transaction]
		}
	}
	if log.Shard != nil {
		r.noteCommits(log.Shard)
	}
}

func (log *Remnant) addRestored(batches []byte) {
	for data, rest, err := batch.Next(batches); err == nil; data, rest, err = batch.Next(rest) {
		if base, _ := batch.Position(data); !batch.IsControl(data) {
			log.Batches = append(log.Batches, Batch{Base: base, Data: data})
		}
	}
}

// noteCommits notes the commits that a coordinator's state shows. A marker overrules them, because the
// entry with the decision may never have been committed.
func (r *Remains) noteCommits(shard *consumergroup.State) {
	for _, s := range shard.Transactions().All() {
		t := Transaction{s.Marker.ID, s.Number}
		if _, marked := r.Decided[t]; !marked && isCommit(s.Phase) {
			r.Decided[t] = true
		}
	}
}

// entriesOf returns the entries of a host's log. Only their types and data are set.
func (h *host) entriesOf(g *group, log *Remnant) (all []segment.Frame) {
	for _, e := range g.entries[:log.shared-g.first.Index] {
		all = append(all, e.frame)
	}
	if log.shared == log.Last {
		return all
	}
	im := log.image
	tail := make(map[api.Index]segment.Frame)
	for _, b := range chain(h.written.batches()) {
		for _, u := range slices.DeleteFunc(b.Updates, func(u journal.Update) bool { return ownerOf(u.Group) != g.id }) {
			for _, e := range u.Entries {
				// The term tells the entries of this log from those of the host's other logs.
				if index := api.Index(e.GetIndex()); im.term(index) == api.Term(e.GetTerm()) {
					tail[index] = segment.Frame{Type: e.GetType(), Data: e.GetData()}
				}
			}
		}
	}
	for _, x := range im.extents {
		if file := h.disk.Contents(im.fileOf(g.id, x)); holds(file, x) {
			tail[x.Index] = segment.Frame{Data: bytes.Clone(file[x.Position:][:x.Length])}
		}
	}
	for i := log.shared + 1; i <= log.Last; i++ {
		all = append(all, tail[i])
	}
	return all
}
