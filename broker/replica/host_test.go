package replica_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
)

var _ replica.Host = (*node)(nil)

// Transmit implements replica.Host.
func (n *node) Transmit(_ api.GroupID, m *raftpb.Message) {
	if !n.dying {
		n.entries += len(m.Entries)
		n.tellMessage(m)
		n.send(m)
	}
}

// CopyFrom implements replica.Copier.
func (n *node) CopyFrom(_ api.GroupID, from api.ReplicaID, file api.Index, position int64, length int, done func([]byte, error)) {
	l, source, answered := n.life, n.nodes[from-1], false
	answer := func(after env.Time, data []byte, err error) {
		n.agenda.After(after, func() {
			if !answered {
				answered = true
				n.event(l, func() { done(data, err) })
			}
		})
	}
	answer(patience, nil, api.Errorf(api.Code_NOT_READY, "%v does not answer", source))
	if source.cut || n.cut {
		return
	}
	source.do(func(r *replica.Replica) {
		if r.Store() != nil {
			asks := func(id api.ReplicaID) bool { return id == n.id }
			r.ReadSegment(file, position, length, asks, func(data []byte, err error) { answer(latency, data, err) })
		}
	})
}

// CopyFromAny implements replica.Copier.
func (n *node) CopyFromAny(id api.GroupID, attempt int, file api.Index, position int64, length int, done func([]byte, error)) {
	others := len(n.nodes) - 1
	from := (int(n.id)+attempt%others)%len(n.nodes) + 1
	send := func() { n.CopyFrom(id, api.ReplicaID(from), file, position, length, done) }
	if n.repairRequests++; n.repairRequests == n.heldRepairRequest {
		n.sendHeld = send
		return
	}
	send()
}

// RetryLater implements replica.Copier.
func (n *node) RetryLater(times int, then func()) {
	l := n.life
	n.agenda.After(env.Time(times)*pause, func() { n.event(l, then) })
}

// LogLost implements replica.Copier.
func (n *node) LogLost(api.GroupID) { n.say("finds its log nowhere") }

// NeedsLog implements replica.Copier.
func (n *node) NeedsLog(api.GroupID) bool { return n.life != nil }

// Dirty implements replica.Host.
func (n *node) Dirty(r *replica.Replica) { n.replica, n.dirty = r, true }

// Changed implements replica.Host.
func (n *node) Changed(r *replica.Replica) {
	role := r.Role()
	if n.leads && role.State != lead {
		for _, record := range n.waiting {
			n.say("answers LEADERSHIP_LOST to", record)
		}
		n.waiting = nil
	}
	n.leads = role.State == lead
	if n.leads {
		if other, led := n.leaders[role.Term]; led && other != n.id {
			n.t.Errorf("n%d and %v both lead in term %d", other, n, role.Term)
		}
		n.leaders[role.Term] = n.id
		n.say(fmt.Sprintf("leads in term %d", role.Term))
	}
}

// Fail implements replica.Host.
func (n *node) Fail(err error) {
	// Leave the long text of ErrDamaged out of the test's output.
	cause, _ := strings.CutSuffix(err.Error(), journal.ErrDamaged.Error())
	n.say("stops: " + strings.TrimSpace(cause))
	n.dying = true
}

// machine is a state machine that counts records. An entry is a record, or "keep from OFFSET".
type machine struct {
	node  *node
	next  api.Offset
	start api.Offset
	sum   uint32 // checksum of all records, so that different records give different states
}

const keepFrom = "keep from "

// refused begins the records that the machine refuses, so that they take no offset.
const refused = "refused"

// Apply implements replica.Machine. If the client that sent the record waits on this node, Apply
// answers the client.
func (m *machine) Apply(index api.Index, data []byte, _ uint32) int32 {
	record := string(data)
	if _, err := fmt.Sscanf(record, keepFrom+"%d", &m.start); err == nil {
		if m.node.replica != nil {
			m.node.replica.DropBefore(m.start)
		}
		return 0
	}
	if record == "" || strings.HasPrefix(record, refused) {
		return 0
	}
	m.node.applied(index, m.next, record)
	m.next++
	for _, c := range data {
		m.sum = m.sum*31 + uint32(c)
	}
	return 1
}

// Save implements replica.Machine.
func (m *machine) Save() []byte { return fmt.Appendf(nil, "%d %d %d", m.start, m.next, m.sum) }

// Restore implements replica.Machine.
func (m *machine) Restore(state []byte) error {
	_, err := fmt.Sscan(string(state), &m.start, &m.next, &m.sum)
	return err
}

// SegmentBytes implements replica.Machine. With 1, segments roll as often as possible. Package
// segment still enforces a minimum: four times the size of a segment's state frame.
func (m *machine) SegmentBytes() uint64 { return m.node.segmentBytes }

// LogStart implements replica.Machine.
func (m *machine) LogStart() api.Offset { return m.start }

// stallingDisk is a disk that can hold syncs back.
type stallingDisk struct {
	*disk.Handle
	node *node
}

func (d stallingDisk) Sync(ticket env.Ticket, name string) {
	sync := func() { d.Handle.Sync(ticket, name) }
	switch {
	case d.node.dying:
	case d.node.stalled:
		d.node.held = append(d.node.held, sync)
	default:
		sync()
	}
}

// process is an env.Process that forwards disk completions to a files.Files.
type process struct {
	env.Process
	files *files.Files
}

func (p process) Synced(t env.Ticket, err error)              { p.files.Synced(t, err) }
func (p process) Loaded(t env.Ticket, data []byte, err error) { p.files.Loaded(t, data, err) }
func (p process) Listed(t env.Ticket, entries []env.FileInfo, err error) {
	p.files.Listed(t, entries, err)
}

// watcher observes what is written to a node's disk, and what is synced.
type watcher struct{ node *node }

// Called implements disk.Watcher.
func (w watcher) Called(op disk.Operation) {
	if op.Kind == disk.Remove && isSegment(op.Name) && w.node.hasOpenReplica() {
		w.node.step("removes", segmentName(op.Name))
	}
	if w.node.direct && isSegment(op.Name) && w.node.hasOpenReplica() {
		switch op.Kind {
		case disk.Truncate:
			w.node.step("cuts", segmentName(op.Name))
		case disk.Write:
			w.node.step("writes", fmt.Sprintf("%d bytes", len(op.Data)))
		}
	}
	if w.node.stalled {
		for _, u := range updates(op) {
			w.node.tellUpdate("writes", u)
		}
	}
}

// Durable implements disk.Watcher.
func (w watcher) Durable(op disk.Operation) {
	n := w.node
	if isSegment(op.Name) && n.hasOpenReplica() {
		n.step("syncs", segmentName(op.Name))
	}
	for _, u := range updates(op) {
		n.tellUpdate("syncs", u)
		if u.Hard != nil {
			n.hard = *u.Hard
		}
		for i, e := range u.Entries {
			if i == 0 {
				n.truncate(api.Index(e.GetIndex()))
			}
			n.durable[api.Index(e.GetIndex())] = api.Term(e.GetTerm())
		}
	}
}

// SyncFailed implements disk.Watcher.
func (watcher) SyncFailed(string, error) {}

func (n *node) truncate(from api.Index) {
	for n.durable[from] != 0 {
		delete(n.durable, from)
		from++
	}
}

// updates returns the journal updates that a disk operation writes, nil if it writes none.
func updates(op disk.Operation) []journal.Update {
	if !strings.HasPrefix(op.Name, journalFolder) || op.Kind != disk.Write {
		return nil
	}
	b, _, err := journal.DecodeBatch(op.Data)
	if err != nil {
		return nil // the write is not a batch, but the mark that ends a journal file
	}
	return b.Updates
}

// read reads the committed records from an offset on, and puts them into found. It stores the
// offset after the last record in *next.
func (n *node) read(from api.Offset, found map[api.Offset]string, next *api.Offset) {
	n.replica.Store().Read(from, 1<<20, func(frames []segment.Frame, err error) {
		for _, f := range frames {
			found[f.Base] = string(f.Data)
			*next = f.Base + api.Offset(f.Count)
		}
		if err != nil && !errors.Is(err, segment.ErrDamaged) {
			n.t.Errorf("%v reads from %d: %v", n, from, err)
		}
	})
}

// applied acknowledges a record to its client, if the client waits on this node. The test fails if
// the record is not synced on a majority of the voters by then.
func (n *node) applied(index api.Index, offset api.Offset, record string) {
	i := slices.Index(n.waiting, record)
	if i < 0 || n.dying {
		return
	}
	n.waiting = slices.Delete(n.waiting, i, i+1)
	if !n.isOnMajority(index, n.replica.Role().Term) {
		n.t.Errorf("%v acknowledges %s, which most disks do not have", n, record)
	}
	n.acknowledged[offset] = record
	n.say("acknowledges", record)
}

// To and Congested implement replica.Links. Transmit counts nothing, so only a test fills the window.
func (n *node) To(api.GroupID, api.ReplicaID) *flow.Link  { return n.link }
func (n *node) Congested(api.GroupID, api.ReplicaID) bool { return false }

func (n *node) Strained() bool { return n.strained }

func (n *node) Contact(api.GroupID, api.ReplicaID) (anything, slowMessage int) {
	if n.heard {
		return 0, math.MaxInt
	}
	return math.MaxInt, math.MaxInt
}

type noLane struct{ flow.Lane }

func (noLane) Ready() bool  { return false }
func (noLane) Waiting() int { return 0 }
