package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
)

// noIdentity stands in the identity file during a recovery. No release starts a node with it.
const noIdentity = "being recovered: run 'reprise recover' on this folder again\n"

// Apply returns a process that carries out a plan in one survivor's folder, and calls done once. Each
// step is durable before the next begins, and can be repeated:
//
//  1. Store the surveys, from which a later run gets the same plan, and the tails of a damaged journal.
//  2. Void the identity. From here on the folder is Interrupted.
//  3. Replace a damaged journal, write the new logs, and cut damage off.
//  4. Change all raft groups, in one batch of the journal.
//  5. Write the new identity.
//
// The node removes the stored surveys and the replaced logs when it starts.
func Apply(o Options, w broker.World, p *Plan, done func(error)) env.Process {
	a := &applier{Files: files.New(w.Disk), Options: o, world: w, done: done, plan: p}
	a.readStage(func(f *Folder) { a.openJournal(func() { a.resume(f) }) })
	return a
}

type applier struct {
	job
	plan *Plan
	self meta.Survivor
	// updates is the batch of step 4.
	updates []journal.Update
	// setAside has the continued logs that the same batch must bring back first.
	setAside []*journal.Image
}

func (a *applier) resume(f *Folder) {
	if f.Stage == Untouched {
		f.Survey = &Survey{Cluster: a.identity.Cluster, Node: meta.Survivor{ID: a.identity.Node, Token: a.identity.Token}, Journal: a.fingerprint()}
	}
	if own := surveyOf(a.plan.surveys, a.journalNode()); f.LostIdentity && own != nil {
		f.Survey.Cluster, f.Survey.Node = own.Cluster, own.Node
	}
	a.self = f.Survey.Node
	switch err := f.checkAmong(a.plan.surveys); {
	case err != nil:
		a.end(err)
	case f.Stage == Untouched:
		a.collectTails(a.storeSurveys)
	case a.committed():
		a.writeIdentity()
	case !f.Survey.LostJournal() && a.fingerprint() != f.Survey.Journal:
		a.end(ErrStale)
	default:
		a.rewrite()
	}
}

// committed reports whether an earlier run has completed step 4.
func (a *applier) committed() bool {
	if a.journal == nil {
		return false
	}
	image := a.journal.Image(api.MetaGroup)
	return image != nil && image.Base.Term == a.plan.Term
}

func (a *applier) storeSurveys() {
	data := envelope{Node: a.self.ID, Surveys: a.plan.surveys, Tails: a.tails}.sealed().encode()
	if len(data) > MaxSurveyBytes {
		a.end(fmt.Errorf("the surveys have %d bytes, and %d is the most; recover with --verify=false, from fewer survivors, or with a damaged journal moved out of the folder", len(data), MaxSurveyBytes))
		return
	}
	if need, free := a.neededBytes()+int64(len(data)), a.world.Disk.Free(); free < need {
		a.end(fmt.Errorf("%w: node %d needs about %d MiB and has %d MiB, so its folder was not changed", env.ErrNoSpace, a.self.ID, need>>20+1, free>>20))
		return
	}
	a.write(bootstrap.RecoveryFile, data, a.rewrite)
}

// neededBytes estimates the size of the survivor's new logs. A write may fail for lack of space all the
// same, which is an interruption like any other.
func (a *applier) neededBytes() int64 {
	const perLog = 8 << 10 // a block for the folder, and one for the end of the file
	need := perLog + int64(len(a.plan.metadata.Machine))
	for _, part := range a.plan.Partitions {
		if part.Node != a.self.ID || part.fresh == nil {
			continue
		}
		if need += perLog + int64(len(part.fresh.Machine)); part.Log != nil {
			need += part.Log.CopyBytes
		}
	}
	return need
}

func (a *applier) rewrite() {
	a.write(bootstrap.IdentityFile, []byte(noIdentity), func() { a.ensureJournal(a.rewriteLogs) })
}

func (a *applier) rewriteLogs() {
	mine := []Partition{{Group: api.MetaGroup, replica: api.ReplicaID(a.self.ID), fresh: &a.plan.metadata}}
	continued := make(map[api.GroupID]bool)
	for _, part := range a.plan.Partitions {
		if part.Node == a.self.ID {
			mine, continued[part.Group] = append(mine, part), part.fresh == nil
		}
	}
	for _, group := range a.journal.Groups() {
		if !continued[group] {
			a.updates = append(a.updates, journal.Update{Group: group, Forget: true})
		}
	}
	inTurn(mine, a.prepare, a.commit)
}

func (a *applier) prepare(part Partition, next func()) {
	if part.fresh != nil {
		a.beginLog(part, next)
	} else {
		a.continueLog(part, next)
	}
}

func (a *applier) beginLog(part Partition, next func()) {
	install := &journal.Install{Replica: part.replica, Folder: 1, Term: a.plan.Term}
	if a.journal.Image(part.Group) != nil {
		for _, log := range a.journal.Logs(part.Group) {
			install.Folder = max(install.Folder, log.Folder+1)
		}
	} else if part.Log != nil {
		install.Folder += part.Log.Folder
	}
	hard := &journal.HardState{Term: a.plan.Term}
	if slices.Index(part.fresh.Conf.GetVoters(), uint64(part.replica)) == 0 {
		hard.Vote = part.replica // so it calls an election as soon as it starts
	}
	log := a.logOf(part.Group, part.replica, install.Folder)
	sync := func(store *segment.Store) {
		store.Checkpoint(func(at segment.Position, err error) {
			install.Index, hard.Commit = at.Index, at.Index
			a.updates = append(a.updates, journal.Update{Group: part.Group, Install: install, Hard: hard, Checkpoint: new(journal.Checkpoint(at))})
			a.ifOK(next)(err)
		})
	}
	segment.RemoveAll(a.Files, log.Folder, a.ifOK(func() {
		if part.Log != nil && part.Log.Rebuilt {
			a.rebuild(part, log, sync)
		} else {
			sync(segment.Create(log, *part.fresh))
		}
	}))
}

// continueLog appends the plan's entries, and commits the whole log. The node applies it when it starts.
func (a *applier) continueLog(part Partition, next func()) {
	old, image := part.Log, a.journal.Log(part.Group, part.Log.Replica)
	lostJournal := image == nil
	if lostJournal {
		image = &journal.Image{Replica: old.Replica, Folder: old.Folder}
	}
	if !lostJournal && a.journal.Image(part.Group).Replica != old.Replica {
		a.setAside = append(a.setAside, image)
	}
	update := journal.Update{
		Group: part.Group, Entries: slices.Concat(a.tails[part.Group], part.entries),
		Hard: &journal.HardState{Term: a.plan.Term, Vote: part.replica, Commit: old.Last + api.Index(len(part.entries))},
	}
	if at := image.Checkpoint; lostJournal || old.LostTail && (old.Last < at.Index || old.Cut.Segment < at.Segment) {
		last := cmp.Or(old.RescuedAfter, new(old.lastEntry()))
		update.Install = &journal.Install{Replica: image.Replica, Folder: image.Folder, Index: last.Index, Term: last.Term}
		update.Checkpoint = &journal.Checkpoint{Index: last.Index, Segment: old.Cut.Segment, Length: old.Cut.Length}
	}
	a.updates = append(a.updates, update)
	log := a.logOf(part.Group, image.Replica, image.Folder)
	segment.RemoveUpTo(a.Files, log.Folder, old.First-1, a.ifOK(func() {
		if old.LostTail {
			segment.CutAfter(log, old.Cut, a.ifOK(next))
		} else {
			a.Sync(log.Folder, a.ifOK(next)) // an earlier run may have removed files
		}
	}))
}

func (a *applier) commit() {
	for _, log := range a.setAside {
		a.journal.Append(journal.Update{Group: log.Group, Forget: true}, nil)
		a.journal.BringBack(log.Group, log.Replica)
	}
	for _, u := range a.updates {
		a.journal.Append(u, nil)
	}
	a.journal.Append(journal.Update{}, a.writeIdentity)
	a.journal.Flush()
}

func (a *applier) writeIdentity() {
	who := bootstrap.Identity{
		Cluster: a.plan.Cluster, Node: a.self.ID, Replica: api.ReplicaID(a.self.ID), Token: a.self.Token, SegmentBytes: a.plan.segmentBytes,
	}
	a.write(bootstrap.IdentityFile, who.Encode(), func() { a.end(nil) })
}

// write durably replaces the contents of a file at the top of the data folder.
func (a *applier) write(name string, data []byte, then func()) {
	a.find(name, func(_ int64, exists bool) {
		if !exists {
			a.Create(name, 0)
		}
		a.WriteAt(name, 0, data)
		a.Truncate(name, int64(len(data)))
		bootstrap.Sync(a.Files, name, a.end, then)
	})
}
