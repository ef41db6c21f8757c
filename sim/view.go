package sim

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// view is the oracle's view of the world.
type view struct{ *run }

// Now implements oracle.World.
func (v view) Now() env.Time { return v.World.Agenda.Now() }

// Disk implements oracle.World.
func (v view) Disk(host env.Endpoint) *disk.Disk { return v.cluster.Named(host).Host.Disk }

// watcher passes each event of the world to the parts of the run that need it. The oracle gets an
// event before any part that reacts to the event.
type watcher struct{ *run }

// Called implements world.Watcher.
func (w watcher) Called(host env.Endpoint, op disk.Operation) {
	w.details().Called(host, op)
	if d := w.nemesis.Disaster; d.Recovering() {
		d.Called(host, op)
		w.nemesis.Recovering(host)
	} else {
		w.Oracle.Called(host, op)
		w.nemesis.Called(host, op)
	}
	w.noteFailure()
}

// Durable implements world.Watcher.
func (w watcher) Durable(host env.Endpoint, op disk.Operation) {
	w.details().Durable(host, op)
	if !w.nemesis.Disaster.Recovering() {
		w.Oracle.Durable(host, op)
	}
	w.noteFailure()
}

// SyncFailed implements world.Watcher.
func (w watcher) SyncFailed(host env.Endpoint, name string, err error) {
	w.Recording.NoteAs(recording.SyncFailed, host, fmt.Sprintf("%s %s: %v", recording.SyncFailed, name, err))
}

// Sent implements world.Watcher.
func (w watcher) Sent(from, to env.Endpoint, m *api.Message, number uint64) {
	if w.program != nil {
		w.program.Sent(from, to, m) // first, because it numbers the records that the recording names
	}
	w.details().Sent(from, to, m, number)
	w.nemesis.Transmitted(from, to, m, number)
	w.availability.Transmitted(from, to, m, number)
	to, m = w.World.Unwrap(to, m)
	if d := w.nemesis.Disaster; d == nil {
		w.producers.Sent(m)
	} else if d.Sent(from, to, m) {
		w.noteFailure()
		return
	}
	if !w.Plan.LyingDisks { // on such disks, every message promises more than is durable
		w.Oracle.Sent(from, to, m)
	}
	w.cluster.Sent(from, to, m)
	w.clients.Sent(from, to, m)
	w.adversary.Sent(from, to, m)
	w.availability.Sent(from, to, m, number)
	w.overload.Sent(from, to, m)
	w.drill.Sent(m)
	w.nemesis.Sent(from, to, m)
	w.noteFailure()
}

// Delivered implements world.Watcher.
func (w watcher) Delivered(from, to env.Endpoint, frame []byte, number uint64) {
	w.details().Delivered(to, number)
	if sender := w.cluster.Sender(world.Origin(from, frame)); sender != nil {
		w.Oracle.Delivered(sender.Host.Name, to)
	}
	w.availability.Delivered(number)
	w.nemesis.Arrived(number)
	w.nemesis.Delivered(from, to, frame)
	w.History.Delivered(from, to, frame)
	w.noteFailure()
}

// noteFailure marks the latest recorded event as the point of failure, if the run has a violation.
func (w watcher) noteFailure() {
	if w.Recording != nil && w.Violation() != nil {
		w.Recording.Failed(world.Stack)
	}
}

// DroppedByCut implements world.Watcher.
func (w watcher) DroppedByCut(_, _ env.Endpoint) { w.nemesis.CutOff() }

// Returned implements world.Watcher.
func (w watcher) Returned(host env.Endpoint) {
	w.Oracle.Returned()
	w.availability.Returned(host)
	w.noteFailure()
	if w.Recording != nil {
		w.Recording.Returned(host)
		w.recordStates(host)
	}
}

// Started implements world.Watcher.
func (w watcher) Started(host env.Endpoint) {
	w.Recording.Process(host, recording.Started)
	w.nemesis.Started(host)
}

// Stopped implements world.Watcher.
func (w watcher) Stopped(host env.Endpoint) { w.Recording.Process(host, recording.Stopped) }

// recordStates records the states of a node's replicas.
func (w watcher) recordStates(host env.Endpoint) {
	node := w.cluster.Named(host)
	if node == nil || node.Broker() == nil {
		return
	}
	_, id := node.Broker().Identity()
	w.Recording.Identified(host, id)
	if w.details() == nil {
		return
	}
	for _, v := range node.Broker().Replicas() {
		w.Recording.Replica(host, w.cluster.StateOf(host, v))
	}
}

// traced is called with each trace event of a node.
func (r *run) traced(n *cluster.Node, e trace.Event) {
	r.Recording.Traced(n.Host.Name, e)
	if r.asked.Traced != nil {
		r.asked.Traced(r.World.Agenda.Now(), recording.Name(n.Host.Name), e)
	}
	if e.Name == testbed.BecameLeader {
		r.election, r.elected = e, n.Host.Name
		r.recordLeader(n, e)
	}
	if e.Name == "compaction key map full" && r.Healed() {
		r.Oracle.RoundBegun(e.Group)
	}
	r.clients.Shares.Traced(n.Host.Name, e)
	r.overload.Traced(n, e)
	r.drill.Traced(e)
	r.nemesis.Traced(n, e)
}

// recordLeader notes in the history that a node has become the leader of a raft group.
func (r *run) recordLeader(n *cluster.Node, e trace.Event) {
	before := r.leaders[e.Group]
	r.leaders[e.Group] = n
	if !r.Ready() {
		return
	}
	note := histories.Note{Op: histories.Leader, Term: e.Term, Node: api.NodeID(n.Number)}
	for _, t := range r.Oracle.Topics() {
		for i, g := range t.Groups {
			if g == e.Group {
				note.Topic, note.Partition = r.RecordedTopic(t.Name, t.Nth), api.Partition(i)
			}
		}
	}
	if note.Topic == "" && e.Group != api.MetaGroup {
		return
	}
	if note.Topic != "" && before != nil && before != n {
		r.leaderChanges = append(r.leaderChanges, r.Recorder.Len())
	}
	r.Recorder.Note(r.Now(), note)
}
