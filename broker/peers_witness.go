package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// This file holds the witness, by which a node notices that its disk has gone back to an earlier state.
// docs/design/cluster.md has the reasons.

// ErrOutOfDate: another node has seen this one with more than its folder has, as after the restore of a snapshot.
// Mount the current disk, or replace the node.
var ErrOutOfDate = errors.New("the data folder is an old copy, and lacks what the node has promised since")

// witness tells peers how far the node's journal has come, remembers the same of them, and compares what they
// remember with the node's own disk.
type witness struct {
	*self
	files  *files.Files
	meta   *metaGroup
	outbox *outbox

	memory counters.Memory
	// paths names the copies of the file, in the order in which a save writes them. missing has those that do not exist.
	paths, missing []string
	// run is 0 until the journal is open.
	run counters.Run
	// recorded: the file has the start of this run. A peer must not learn the run before, or the node would not
	// know it after a crash.
	recorded bool
	// changed: memory has news that no save has taken yet. saving: a save is under way.
	changed, saving bool
	// heard has the peers whose memory this run has compared, each with the last number that it was told.
	heard map[api.NodeID]uint64
}

const (
	// saveEvery is the number of ticks between two saves of the counters. It bounds how much the data disk and the
	// disks of peers can have missed.
	saveEvery = 5
	// tellEvery is the number of ticks after which meta's voters learn a new counter, if they get no other batch.
	tellEvery = 10
	// askEvery is the number of ticks between two greetings of a node that nobody has vouched for.
	askEvery = 2
)

// load reads the file, and changes nothing. A journal on a disk of its own has a copy, by which it knows an old data
// folder; see bootstrap.Pair.
func (w *witness) load(paired bool, then func()) {
	w.paths = []string{counters.File}
	if paired {
		w.paths = append(w.paths, bootstrap.JournalFolder+counters.File)
	}
	w.eachPath(0, then, func(path string, next func()) {
		w.files.Load(path, 0, counters.FileBytes, func(data []byte, err error) {
			switch {
			case errors.Is(err, env.ErrNotExist):
				w.missing = append(w.missing, path)
			case err != nil:
				w.Fail(fmt.Errorf("read %s: %w", path, err))
				return
			case path == counters.File:
				w.memory = counters.Decode(data)
			}
			next()
		})
	})
}

// eachPath takes a step for one path after the other, beginning with the nth.
func (w *witness) eachPath(n int, then func(), step func(path string, next func())) {
	if n == len(w.paths) {
		then()
		return
	}
	step(w.paths[n], func() { w.eachPath(n+1, then, step) })
}

// checkJournal compares the journal's last batch with what the data folder remembers. Call it before anything is
// written to either, so that the operator can still put the right one back.
func (w *witness) checkJournal(synced uint64) error {
	m := &w.memory
	switch {
	case m.Cluster == "" || m.Cluster != w.identity.Cluster:
		return nil
	case m.OutdatedBy != 0:
		return w.outdatedError()
	case synced < m.Synced:
		return bootstrap.ErrOldJournal
	}
	return nil
}

// begin begins a run, once the node has an identity and a journal.
func (w *witness) begin(nonce uint64) {
	for _, path := range w.missing {
		w.files.Create(path, counters.FileBytes)
	}
	// The last process may have died before its save was synced. The next save must not overwrite the only
	// durable slot, so the other one is written again first.
	w.write(bootstrap.Sync, func() { w.save(func() { w.recorded = true }) })

	if w.memory.Cluster != w.identity.Cluster {
		w.memory = counters.Memory{Sequence: w.memory.Sequence, Cluster: w.identity.Cluster}
	}
	w.run = max(counters.Run(nonce), 1)
	w.memory.Start(counters.Counter{Run: w.run, Synced: w.journal.Synced()})
}

// tick is called at every tick of a node that serves.
func (w *witness) tick() {
	synced := w.journal.Synced()
	if w.clock.ticks%saveEvery == 0 && !w.saving && (w.changed || synced != w.memory.Synced) {
		w.save(func() {})
	}
	if w.clock.ticks%askEvery == 0 {
		w.greet()
	}
	if w.clock.ticks%tellEvery != 0 || !w.recorded {
		return
	}
	for _, voter := range w.voters() {
		if told, heard := w.heard[api.NodeID(voter)]; heard && told < synced {
			w.outbox.batchFor(api.NodeID(voter))
		}
	}
}

// voters returns the nodes that vote in the meta group. Meta's state has them only once a change is complete.
func (w *witness) voters() []uint64 {
	conf, _ := w.meta.group.replica.Conf()
	return conf.GetVoters()
}

// greet asks all nodes what they remember, unless enough have answered.
func (w *witness) greet() {
	if !w.isVouchedFor() {
		w.outbox.greetAll()
	}
}

// isVouchedFor reports whether the node may take part in its partitions. Their other replicas may have been away
// since the copy was taken, but most of meta's voters have not, or the cluster would have stood still.
func (w *witness) isVouchedFor() bool {
	// The voters that the node knows may all have left. Then the leader that has granted a lease stands for them.
	if w.meta.lease.granted {
		return true
	}
	// The answer is not kept, because the node may learn of more voters while it applies its log.
	agree := 0
	for _, voter := range w.voters() {
		_, heard := w.heard[api.NodeID(voter)]
		agree += countTrue(heard || api.NodeID(voter) == w.identity.Node)
	}
	return agree > len(w.voters())/2
}

// tell fills in the witness's part of a batch for another node.
func (w *witness) tell(out *api.PeerBatch) {
	to := api.NodeID(out.To)
	if to == w.identity.Node {
		return // a replica that is being renewed writes to its successor
	}
	out.YourRun, out.YourSynced = w.remembers(to)
	_, heard := w.heard[to]
	out.Greets = !heard
	// A peer that got the counter before the comparison could overwrite the only evidence against this disk.
	if heard && w.recorded {
		out.Run = uint32(w.run)
		out.Synced = w.journal.Synced()
		w.heard[to] = out.Synced
	}
}

// remembers returns the latest counter that the node knows of a peer.
func (w *witness) remembers(peer api.NodeID) (run uint32, synced uint64) {
	c := w.memory.Peers[peer]
	return uint32(c.Run), c.Synced
}

// admits takes the witness's part of a batch from another node. It returns false if the node must not act on the rest.
func (w *witness) admits(from api.NodeID, in *api.PeerBatch) bool {
	if !w.agrees(from, in) {
		return false
	}
	if _, heard := w.heard[from]; !heard {
		w.heard[from] = 0
	}
	if w.memory.Note(from, counters.Counter{Run: counters.Run(in.GetRun()), Synced: in.GetSynced()}) {
		w.changed = true
	}
	if in.GetGreets() {
		w.outbox.batchFor(from)
	}
	return true
}

// recollection is a message in which a peer says what it remembers of this node.
type recollection interface {
	GetYourRun() uint32
	GetYourSynced() uint64
}

// agrees reports whether the node's disk has all that a peer remembers of it. If not, the node ends.
func (w *witness) agrees(peer api.NodeID, r recollection) bool {
	if w.memory.OutdatedBy != 0 {
		return false
	}
	if w.memory.Includes(counters.Counter{Run: counters.Run(r.GetYourRun()), Synced: r.GetYourSynced()}, w.journal.Synced()) {
		return true
	}
	w.memory.OutdatedBy = peer
	w.endOnceSaved()
	return false
}

// endOnceSaved ends the node when its folder has the verdict. A supervisor may start the node again, and the peer
// that knows better may be away by then.
func (w *witness) endOnceSaved() {
	if w.saving {
		w.clock.callAfter(env.Millisecond, w.endOnceSaved)
		return
	}
	w.save(func() { w.Fail(w.outdatedError()) })
}

func (w *witness) outdatedError() error {
	return fmt.Errorf("%w: node %d has seen node %d with a later state. If this is a snapshot, mount the current disk. "+
		"If that is lost, move this folder aside, and start with --join and --empty-folder replace. "+
		"If most nodes are old copies, recover the cluster from all folders",
		ErrOutOfDate, w.memory.OutdatedBy, w.identity.Node)
}

// save writes the memory to the older slot, and calls then when that is durable.
func (w *witness) save(then func()) {
	for _, id := range slices.Sorted(maps.Keys(w.memory.Peers)) {
		removed := w.serving && id <= w.meta.state.LastNode() && w.meta.state.Node(id) == nil
		if removed {
			delete(w.memory.Peers, id)
		}
	}
	w.memory.Sequence++
	w.memory.Synced = w.journal.Synced()
	w.changed = false
	w.write(syncFile, then)
}

func (w *witness) write(sync func(*files.Files, string, func(error), func()), then func()) {
	position, slot := w.memory.Encode()
	w.saving = true
	done := func() {
		w.saving = false
		then()
	}
	w.eachPath(0, done, func(path string, next func()) {
		w.files.WriteAt(path, position, slot)
		sync(w.files, path, w.Fail, next)
	})
}

// syncFile is bootstrap.Sync for a file whose name is durable already.
func syncFile(disk *files.Files, name string, fail func(error), then func()) {
	disk.Sync(name, func(err error) {
		if err != nil {
			fail(fmt.Errorf("write %s: %w", name, err))
			return
		}
		then()
	})
}
