package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// firstIndex and firstTerm label the initial state with which the founding replicas begin a raft
// group's log. No raft entry has this index, so a replica that is added later cannot catch up from
// entries alone, and always gets a snapshot.
const (
	firstIndex api.Index = 1
	firstTerm  api.Term  = 1
)

// Bootstrap creates the log of one of a new raft group's initial replicas, the founders. The log is
// one segment, with the state machine's current state and the founders as voters. Its bytes are the
// same on each founder. Bootstrap calls done once the replica is durably recorded in the journal.
func Bootstrap(cfg Config, founders []api.ReplicaID, done func(*Replica)) {
	const folder = 1
	clearFolder(cfg, folder, func() {
		conf := &raftpb.ConfState{}
		for _, id := range founders {
			conf.Voters = append(conf.Voters, uint64(id))
		}
		store := segment.Create(logIn(cfg, folder), segment.State{
			Index:   firstIndex,
			Term:    firstTerm,
			Conf:    conf,
			Machine: cfg.Machine.Save(),
		})

		// The segment is synced before the journal refers to it, or a crash could leave a replica without its log.
		store.Checkpoint(func(at segment.Position, err error) {
			if err != nil {
				cfg.Host.Fail(err)
				return
			}
			mark := journal.Checkpoint(at)
			cfg.Journal.Append(journal.Update{
				Group:      cfg.Group,
				Install:    &journal.Install{Replica: cfg.ID, Folder: folder, Index: firstIndex, Term: firstTerm},
				Hard:       &journal.HardState{Term: firstTerm, Commit: firstIndex},
				Checkpoint: &mark,
			}, func() {
				done(startReplica(cfg, store, folder, conf, firstTerm))
			})
		})
	})
}

// Join makes a replica that has no log and waits for a snapshot. It calls done when the journal has
// synced that the replica exists.
func Join(cfg Config, done func(*Replica)) {
	cfg.Journal.Append(journal.Update{
		Group:   cfg.Group,
		Install: &journal.Install{Replica: cfg.ID},
		Hard:    &journal.HardState{},
	}, func() {
		done(startReplica(cfg, nil, 0, &raftpb.ConfState{}, 0))
	})
}

// Recover opens a replica that the journal knows. If segments on the disk are damaged, Recover
// calls onRepair, and copies them from other replicas. This may take long, and never ends if no
// replica has a copy. If done gets an error, the node must stop.
func Recover(cfg Config, onRepair func(), done func(*Replica, error)) {
	o := &logOpener{cfg: cfg, attemptsLeft: openAttempts, onRepair: onRepair, done: done}
	image := cfg.Journal.Image(cfg.Group)
	if extents := image.Extents(); len(extents) > 0 {
		o.hidden = []api.Index{extents[0].Index}
	}
	// Opening the log may cut off all that follows the checkpoint, so the direct writes are rescued first.
	recoverExtents(cfg, image, o.beginRepair, o.open)
}

// openAttempts limits the attempts to open a log that fails to open although a scan finds no
// damaged file. A retry may succeed, because a disk can return stale data on one read and correct
// data on the next. After the last attempt, the log counts as lost.
const openAttempts = 4

// logOpener opens a replica's log, which may have to be repaired first.
type logOpener struct {
	cfg          Config
	attemptsLeft int
	// after is the newest segment without which the log is opened, or 0; see segmentRepair.skip.
	after api.Index
	// hidden has the entry whose header recoverExtents erases, in case the disk loses that write.
	hidden   []api.Index
	onRepair func() // called when the first repair starts, then set to nil
	done     func(*Replica, error)
}

func (o *logOpener) open() {
	image := o.cfg.Journal.Image(o.cfg.Group)
	removeLeftovers(o.cfg, func() {
		if o.cancelled() {
			return
		}
		if image.Folder == 0 {
			// The replica has joined, and has had no snapshot yet.
			o.done(startReplica(o.cfg, nil, 0, &raftpb.ConfState{}, 0), nil)
			return
		}

		name := folderName(o.cfg, image.Folder)
		r := newReplica(o.cfg, nil, image.Folder)
		log := logIn(o.cfg, image.Folder)
		log.After = o.after
		log.Hidden = o.hidden
		checkpoint := position(image.Checkpoint)
		segment.Open(log, checkpoint, replayer{r}, func(store *segment.Store, _ segment.Torn, err error) {
			switch {
			case o.cancelled():
			case errors.Is(err, segment.ErrDamaged):
				o.repair(image, fmt.Errorf("group %d: open %s: %w", o.cfg.Group, name, err))
			case err != nil:
				o.done(nil, fmt.Errorf("group %d: restore %s: %w", o.cfg.Group, name, err))
			default:
				r.store = store
				if store.Summarized() > 0 {
					r.traceEvent(trace.Mark, "summary used", store.Last())
				}
				o.syncCut(store, func() {
					r.replayed()
					o.run(r, image)
				})
			}
		})
	})
}

// cancelled reports whether the replica was removed or set aside while its log was being repaired.
func (o *logOpener) cancelled() bool {
	repairHasBegun := o.onRepair == nil
	return repairHasBegun && !o.cfg.Copier.NeedsLog(o.cfg.Group)
}

// syncCut syncs what Open has cut off; segment.Store.CutAhead says why.
func (o *logOpener) syncCut(store *segment.Store, then func()) {
	if o.cfg.OnlyAppends == nil || !o.cfg.Journal.MayHaveExtents() {
		then()
		return
	}

	store.SyncCut(func(err error) {
		switch {
		case o.cancelled():
		case err != nil:
			o.done(nil, fmt.Errorf("group %d: %w", o.cfg.Group, err))
		default:
			then()
		}
	})
}

func (o *logOpener) beginRepair() {
	if o.onRepair != nil {
		o.onRepair()
		o.onRepair = nil
	}
}

func (o *logOpener) repair(image *journal.Image, err error) {
	o.beginRepair()
	o.repairLog(image, func() {
		if errors.Is(err, env.ErrIO) {
			// The scan has read what Open could not, so the error says nothing about the files.
			o.cfg.Copier.RetryLater(1, o.reopen)
			return
		}

		o.attemptsLeft--
		if o.attemptsLeft > 0 {
			o.open()
			return
		}

		if o.cfg.Group == api.MetaGroup {
			o.done(nil, err)
			return
		}
		o.reportLost(1)
	})
}

func (o *logOpener) reopen() {
	if !o.cancelled() {
		o.open()
	}
}

// run starts raft for a replica whose state machine has applied its whole log.
func (o *logOpener) run(r *Replica, image *journal.Image) {
	// Every applied entry was first synced in the journal. So if the last applied entry is missing there, the
	// journal is damaged.
	if r.Applied() > image.Last() || r.appliedTerm > image.Hard.Term {
		o.done(nil, fmt.Errorf("group %d: %d of term %d is applied, and the journal ends with %d of term %d: %w",
			o.cfg.Group, r.Applied(), r.appliedTerm, image.Last(), image.Hard.Term, journal.ErrDamaged))
		return
	}
	r.startRaft()
	if _, lacks := r.missingFile(); o.after > 0 && !lacks {
		r.removeNeedless(o.after)
	}
	o.done(r, nil)
}

// reportLost tells the node that the replica's log cannot be recovered, and repeats the report as
// long as the node still needs that log.
func (o *logOpener) reportLost(times int) {
	if o.cfg.Copier.NeedsLog(o.cfg.Group) {
		o.cfg.Copier.LogLost(o.cfg.Group)
		o.cfg.Copier.RetryLater(times, func() { o.reportLost(times + 1) })
	}
}

// startReplica creates and starts a replica whose state machine has already applied the whole log.
func startReplica(cfg Config, store *segment.Store, folder uint64, conf *raftpb.ConfState, term api.Term) *Replica {
	r := newReplica(cfg, store, folder)
	r.conf = conf
	r.appliedTerm = term
	r.startRaft()
	return r
}

func newReplica(cfg Config, store *segment.Store, folder uint64) *Replica {
	r := &Replica{folder: folder, lastFolder: folder}
	r.state = state{
		cfg:      cfg,
		machine:  cfg.Machine,
		image:    cfg.Journal.Image(cfg.Group),
		store:    store,
		conf:     &raftpb.ConfState{},
		needPump: r.NeedPump,
	}
	r.followers.state = &r.state
	r.reads.state = &r.state
	r.direct.state = &r.state
	return r
}

// replayer rebuilds the state machine and the raft configuration from a log. It restores the last
// saved state, and then applies the entries after it.
type replayer struct{ r *Replica }

// RestoreState implements segment.Replayer.
func (p replayer) RestoreState(st segment.State) error {
	r := p.r
	if err := r.machine.Restore(st.Machine); err != nil {
		return err
	}
	r.conf = st.Conf
	r.confIndex = cmp.Or(st.ConfIndex, st.Index)
	r.appliedTerm = st.Term
	r.rollDue = false
	return nil
}

// ApplyFrame implements segment.Replayer.
func (p replayer) ApplyFrame(frame segment.Frame) error {
	r := p.r
	r.noteApplied(&frame)
	if frame.Type == raftpb.EntryNormal {
		err := reapply(r.machine, &frame)
		if err != nil && r.direct.mayHaveForecast(&frame) {
			// The disk may have lost the correction of a wrong forecast. Other replicas then have the right header.
			return fmt.Errorf("%w: %w", segment.ErrDamaged, err)
		}
		return err
	}

	// raft does not run yet, so the replica computes the configuration itself.
	conf, err := applyConfChange(r.conf, decodeConfChange(frame))
	if err != nil {
		return err
	}
	r.conf = conf
	r.confIndex = frame.Index
	return nil
}

// replayed is called once the state machine has applied the whole log.
func (r *Replica) replayed() {
	// The files may include segments that are no longer needed, and no entry may come to say so.
	r.DropBefore(r.machine.LogStart())
	// A crash may have interrupted the start of the next segment, so start it again.
	r.rollIfFull()
}

// startRaft starts raft with what the journal and the segments hold.
func (r *Replica) startRaft() {
	limits := r.cfg.Limits
	// Three settings guard against faults. Applied keeps raft from applying entries again that the replay has
	// applied. ReadOnlySafe uses no lease, because a lease does not expire while the process is paused. Proposals
	// are not forwarded, because the network may deliver a forwarded one twice.
	node, err := raft.NewRawNode(&raft.Config{
		ID:                        uint64(r.cfg.ID),
		ElectionTick:              ElectionTicks(r.cfg.ElectionTicks),
		HeartbeatTick:             heartbeatTicks,
		Storage:                   storage{r},
		Applied:                   uint64(r.Applied()),
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             uint64(limits.MessageBytes),
		MaxCommittedSizePerReady:  uint64(limits.ApplyBytes),
		MaxInflightMsgs:           limits.InflightMessages,
		MaxInflightBytes:          uint64(max(limits.InflightBytes, limits.MessageBytes)),
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    logger{&r.state},
	})
	if err != nil {
		panic(fmt.Sprintf("replica: raft refuses its configuration: %v", err))
	}

	r.raft = node
	r.synced = r.journalAfter(&journal.Update{})
	if r.store != nil {
		r.repairOnDamage(r.store)
	}

	status := node.BasicStatus()
	r.role = Role{State: status.RaftState, Term: api.Term(status.GetTerm())}
	r.NeedPump()
}

// folderName returns the folder for a log of a replica. The name contains the replica's id. So a
// replica that is still being removed shares no files with the next replica of the same group.
func folderName(cfg Config, number uint64) string {
	return fmt.Sprintf("%s%d-%d/", cfg.Folder, cfg.ID, number)
}

// logIn returns the segment.Log for one of the replica's numbered log folders.
func logIn(cfg Config, number uint64) segment.Log {
	return segment.Log{
		Files:  cfg.Files,
		Folder: folderName(cfg, number),
		Group:  cfg.Group,
		Cache:  cfg.Cache,
		Limits: cfg.Limits,
	}
}

// clearFolder removes all files of the log with the given number, and then calls done.
func clearFolder(cfg Config, number uint64, done func()) {
	segment.RemoveAll(cfg.Files, folderName(cfg, number), func(err error) {
		if err != nil {
			cfg.Host.Fail(err)
			return
		}
		done()
	})
}

// removeFolder removes a log that the replica does not use. The number 0 stands for no log.
func (r *Replica) removeFolder(number uint64) {
	if number == 0 {
		return
	}
	r.assertFolderIsUnused(number)
	clearFolder(r.cfg, number, func() {})
}

// Discard removes a replica and its files for good. The replica must not be open; it may be set aside.
func Discard(cfg Config, done func()) {
	// The files go only after the journal has synced the removal. Otherwise the replica could come back after a
	// crash, without the entries and votes that it has promised to keep.
	cfg.Journal.Destroy(cfg.Group, cfg.ID, func() {
		assertReplicaIsDestroyed(&cfg)
		prefix := fmt.Sprintf("%s%d-", cfg.Folder, cfg.ID)
		removeFolders(cfg, func(name string) bool { return strings.HasPrefix(name, prefix) }, done)
	})
}

// removeLeftovers removes the group's folders that the journal does not name. They are copies that a crash cut
// short, logs that a snapshot has replaced, and logs whose removal a crash has interrupted.
func removeLeftovers(cfg Config, done func()) {
	var named []string
	for _, log := range cfg.Journal.Logs(cfg.Group) {
		named = append(named, LogFolder(cfg.Folder, log.Replica, log.Folder))
	}
	removeFolders(cfg, func(name string) bool {
		if slices.Contains(named, name) {
			return false
		}
		cfg.Trace(trace.Event{Level: trace.Mark, Name: "leftover folder removed", Group: cfg.Group})
		return true
	}, done)
}

// removeFolders removes those of the group's folders for which goes returns true.
func removeFolders(cfg Config, goes func(name string) bool, done func()) {
	cfg.Files.List(cfg.Folder, func(entries []env.FileInfo, err error) {
		entries = slices.DeleteFunc(entries, func(e env.FileInfo) bool { return !goes(e.Name) })
		var next func(error)
		next = func(err error) {
			switch {
			case err != nil:
				cfg.Host.Fail(err)
			case len(entries) == 0:
				done()
			default:
				name := entries[0].Name
				entries = entries[1:]
				segment.RemoveAll(cfg.Files, name, next)
			}
		}
		next(err)
	})
}
