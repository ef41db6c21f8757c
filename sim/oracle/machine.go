package oracle

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// machine is the oracle's own copy of a group's state machine. The replicas are compared with it.
type machine struct {
	// reference is set once m.begin has succeeded.
	reference
	// restored is the copy that checkRestored has last made. appends counts the batches since then.
	restored reference
	appends  int

	firstState string
	firstConf  *raftpb.ConfState
}

// reference is what the oracle needs of every kind of state machine.
type reference interface {
	statediff.Machine
	state() statediff.Machine
	Level() api.Level
	apply(index api.Index, data []byte) effect
	offsets(shardCommands int) (start, next api.Offset)
}

// effect is what an entry has done.
type effect struct {
	// count is the number of offsets that it took.
	count int32
	// above: the command requires a higher cluster level than the group's log has reached.
	above bool
	// transaction is set for a transactional batch and for a marker.
	transaction    transactionID
	marker, commit bool
	// decided is the transaction whose decision the entry logs, or nil.
	decided *transaction.Status
	// piece is set if a partition took the entry as one. age is the partition's age afterwards.
	piece *partition.Piece
	age   api.Milliseconds
	// response is set in the meta group, and outcome in a shard.
	response *api.Response
	outcome  *consumergroup.Outcome
}

func (m *machine) isNew() bool { return m.reference == nil }

// begin initializes the state machine from f, the snapshot at the start of the group's first
// segment.
func (m *machine) begin(id api.GroupID, f *segment.Frame) error {
	st, err := decodeState(f.Data)
	if err != nil {
		return err
	}
	m.firstConf, m.firstState = st.conf, fingerprint(st.machine)
	if m.restored, err = restore(id, st.machine); err == nil {
		m.reference, err = restore(id, st.machine)
	}
	return err
}

// restore returns the state machine for a group's saved state. After an error it is empty.
func restore(id api.GroupID, saved []byte) (reference, error) {
	var s reference = partitionReference{partition.New(0, 0)}
	if id == api.MetaGroup {
		s = metaReference{meta.New()}
	} else if consumergroup.IsState(saved) {
		s = shardReference{consumergroup.New(0, 0)}
	}
	return s, s.Restore(saved)
}

// bytesPerAppend is how much saved state checkRestored compares for each batch, on average.
const bytesPerAppend = 64

// checkRestored compares a group's state with its saved and restored copy. It does so after every entry,
// before the next one can hide a difference. Only batches are too many for that.
func (l *logs) checkRestored(g *group, e effect, savedBytes int) {
	m := &g.machine
	if m.appends++; m.partition() != nil && e.count > 0 && !e.marker && m.appends*bytesPerAppend < savedBytes {
		return
	}
	m.appends = 0
	if err := statediff.Restore(m.state(), m.restored.state()); err != nil {
		l.fail(LiveReplay, About(Restarts).In(g.id).At(g.last()), "after entry %d of group %d, %v", g.last(), g.id, err)
	}
}

// bounds gives the lowest offset that must be kept, and the offset of the next record. A shard keeps
// its last shardCommands commands.
func (m *machine) bounds(shardCommands int) (start, next api.Offset) {
	if m.isNew() {
		return 0, 0
	}
	return m.offsets(shardCommands)
}

// meta returns the state of the meta group, and nil for any other group.
func (m *machine) meta() *meta.State {
	r, _ := m.reference.(metaReference)
	return r.State
}

// partition returns the state of a partition with records, and nil for any other group.
func (m *machine) partition() *partition.State {
	r, _ := m.reference.(partitionReference)
	return r.State
}

// groups returns the state of a shard, and nil for any other group.
func (m *machine) groups() *consumergroup.State {
	r, _ := m.reference.(shardReference)
	return r.State
}

type metaReference struct{ *meta.State }

func (r metaReference) state() statediff.Machine { return r.State }

func (r metaReference) apply(_ api.Index, data []byte) effect {
	out := r.Apply(data)
	return effect{above: out.Above, response: out.Response}
}
func (r metaReference) offsets(int) (start, next api.Offset) { return 0, 0 }

type partitionReference struct{ *partition.State }

func (r partitionReference) state() statediff.Machine { return r.State }

func (r partitionReference) apply(index api.Index, data []byte) effect {
	out := r.ApplyAt(index, data)
	records, _ := partition.Batch(data)
	e := effect{count: out.Count, above: out.Above || batch.CompressionOf(records).Level() > r.Level(), age: r.Age()}
	if piece, ok := partition.PieceOf(data); ok && out.Code == api.Code_OK {
		e.piece = &piece
	}
	// After lying disks have lost meta's last entries, a group's id may come to name another kind of log.
	if number := partition.TransactionNumber(data); number != 0 && len(records) > 0 {
		marker, ok := batch.ParseMarker(records)
		e.transaction, e.marker, e.commit = transactionID{batch.TransactorOf(records), api.TransactionNumber(number)}, ok, marker.Commit
	}
	return e
}

func (r partitionReference) offsets(int) (start, next api.Offset) { return r.LogStart(), r.End() }

type shardReference struct{ *consumergroup.State }

func (r shardReference) state() statediff.Machine { return r.State }

func (r shardReference) apply(_ api.Index, data []byte) effect {
	out := r.Apply(data)
	e := effect{count: out.Count, decided: out.Decided, outcome: &out}
	if m := out.Marker; m != nil {
		e.transaction, e.marker, e.commit = transactionID{api.ProducerID(m.ProducerId), api.TransactionNumber(m.Number)}, true, m.Commit
	}
	return e
}

func (r shardReference) offsets(commands int) (start, next api.Offset) {
	return r.LogStart(commands), r.End()
}

// state is a decoded state frame: the snapshot of a raft group that begins each segment file.
type state struct {
	// starts lists the index and the term of the first entry of each term. Both numbers are stored
	// as differences from the previous pair.
	starts  [][2]uint64
	conf    *raftpb.ConfState
	machine []byte
}

// decodeState decodes the snapshot that begins a segment file. It shares no code with the broker's
// decoder.
func decodeState(data []byte) (state, error) {
	r := codec.NewReader(data)
	var starts [][2]uint64
	for range r.Count(2) {
		starts = append(starts, [2]uint64{r.Uvarint(), r.Uvarint()})
	}
	c := &raftpb.ConfState{}
	for _, ids := range []*[]uint64{&c.Voters, &c.Learners, &c.VotersOutgoing, &c.LearnersNext} {
		last := uint64(0)
		for range r.Count(1) {
			last += r.Uvarint()
			*ids = append(*ids, last)
		}
	}
	c.AutoLeave = new(r.Bool())
	st := state{starts: starts, conf: c, machine: r.Bytes()}
	if r.Close() != nil {
		return state{}, fmt.Errorf("not a state of %d bytes", len(data))
	}
	return st, nil
}

// applyConfChange gives the configuration after a configuration change.
func applyConfChange(before *raftpb.ConfState, f *segment.Frame) (*raftpb.ConfState, error) {
	var change raftpb.ConfChangeI
	if f.Type == raftpb.EntryConfChange {
		c := &raftpb.ConfChange{}
		if proto.Unmarshal(f.Data, c) != nil {
			return nil, fmt.Errorf("%d bytes are no change", len(f.Data))
		}
		change = c
	} else {
		c := &raftpb.ConfChangeV2{}
		if proto.Unmarshal(f.Data, c) != nil {
			return nil, fmt.Errorf("%d bytes are no change", len(f.Data))
		}
		change = c
	}
	t := tracker.MakeProgressTracker(1, 0)
	config, progress, err := confchange.Restore(confchange.Changer{Tracker: t, LastIndex: uint64(f.Index)}, before)
	if err != nil {
		return nil, err
	}
	t.Config, t.Progress = config, progress
	changer := confchange.Changer{Tracker: t, LastIndex: uint64(f.Index)}
	v2 := change.AsV2()
	if v2.LeaveJoint() {
		config, _, err = changer.LeaveJoint()
	} else if auto, joint := v2.EnterJoint(); joint {
		config, _, err = changer.EnterJoint(auto, v2.Changes...)
	} else {
		config, _, err = changer.Simple(v2.Changes...)
	}
	if err != nil {
		return nil, err
	}
	t.Config = config
	return t.ConfState(), nil
}

// sameConf compares two configurations.
func sameConf(a, b *raftpb.ConfState) bool {
	return sameIDs(a.GetVoters(), b.GetVoters()) && sameIDs(a.GetVotersOutgoing(), b.GetVotersOutgoing()) &&
		sameIDs(a.GetLearners(), b.GetLearners()) && sameIDs(a.GetLearnersNext(), b.GetLearnersNext()) &&
		a.GetAutoLeave() == b.GetAutoLeave()
}

// sameIDs compares two lists, whatever their order.
func sameIDs(a, b []uint64) bool { return slices.Equal(a, b) || slices.Equal(sorted(a), sorted(b)) }

func sorted(ids []uint64) []uint64 { return slices.Sorted(slices.Values(ids)) }
