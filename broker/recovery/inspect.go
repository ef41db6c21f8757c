package recovery

import (
	"errors"
	"fmt"
	"math"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/segment"
)

// historyBytes is how much of each log is searched at least for the outcomes of transactions. A shard
// keeps no more than that.
const historyBytes = 16 << 20

// Inspect returns a process that surveys the data folder of a stopped node, and calls done once.
func Inspect(o Options, w broker.World, done func(*Folder, error)) env.Process {
	var found *Folder
	in := &inspector{Files: files.New(readOnly{w.Disk}), Options: o, world: w, done: func(err error) { done(found, err) }}
	in.readStage(func(f *Folder) {
		if f.Stage != Untouched {
			found = f
			in.end(nil)
			return
		}
		in.takeSurvey(func() {
			if f.LostIdentity && !in.inferIdentity() {
				in.end(ErrNoNode)
				return
			}
			found, f.Survey = f, in.survey
			in.end(nil)
		})
	})
	return in
}

// readOnly drops the writes with which journal and segments clean up when they are opened. It passes
// syncs on, so that a power failure cannot take back what a survey has seen of the journal.
type readOnly struct{ env.Disk }

func (readOnly) Create(string, int64)             {}
func (readOnly) Append(string, ...[]byte)         {}
func (readOnly) WriteAt(string, int64, ...[]byte) {}
func (readOnly) Truncate(string, int64)           {}
func (readOnly) Remove(string)                    {}

type inspector struct {
	job
	survey *Survey
	// onlyMeta limits the survey to the log of the meta group.
	onlyMeta bool
}

// Synced ignores that a file is missing, because readOnly has dropped its creation.
func (in *inspector) Synced(t env.Ticket, err error) {
	if errors.Is(err, env.ErrNotExist) {
		err = nil
	}
	in.job.Synced(t, err)
}

func (in *inspector) takeSurvey(then func()) {
	who := in.identity
	s := &Survey{
		Cluster: who.Cluster, Node: meta.Survivor{ID: who.Node, Token: who.Token, Address: who.Founded},
		Taken: api.Milliseconds(in.world.Clock.Wall()), Nonce: codec.AppendFixed(nil, in.world.Random.Uint64()), Markers: outcomes{},
	}
	in.survey = s
	in.read(broker.AddressFile, func(data []byte) {
		if address, revision := broker.DecodeAddress(data); address != "" {
			s.Node.Address, s.Node.Revision = string(address), revision
		}
		in.openJournal(func() {
			s.OutOfDate = in.remembered.OutdatedBy != 0
			if s.Journal = in.fingerprint(); s.LostJournal() {
				// Apply must find the same entries, even after a power failure.
				in.syncFolder(bootstrap.JournalFolder, func() { in.salvageJournal(func() { in.surveyFolders(then) }) })
				return
			}
			if image := in.journal.Image(api.MetaGroup); image != nil && !in.lostIdentity() && image.Replica != who.Replica {
				in.end(errMixed)
				return
			}
			inTurn(in.toSurvey(in.journal.Groups()), in.surveyLogs, then)
		})
	})
}

// toSurvey returns the groups of an ascending list that belong in the survey.
func (in *inspector) toSurvey(groups []api.GroupID) []api.GroupID {
	switch {
	case !in.onlyMeta:
		return groups
	case len(groups) > 0 && groups[0] == api.MetaGroup:
		return groups[:1]
	}
	return nil
}

// surveyLogs takes the best of a group's logs. There are several if one is set aside.
func (in *inspector) surveyLogs(group api.GroupID, then func()) {
	in.survey.Term = max(in.survey.Term, in.journal.Image(group).Hard.Term)
	if journal.IsAside(group) || len(in.journal.Logs(group)) == 0 {
		then()
		return
	}

	var logs candidates
	survey := func(image *journal.Image, next func()) {
		in.surveyLog(image, func(log *Log) {
			if log != nil {
				logs = append(logs, candidate{Log: log})
			}
			next()
		})
	}
	inTurn(in.journal.Logs(group), survey, func() {
		in.addBest(group, logs)
		then()
	})
}

// addBest adds the best of a group's readable logs to the survey.
func (in *inspector) addBest(group api.GroupID, logs candidates) {
	if len(logs) == 0 {
		in.survey.Unreadable = append(in.survey.Unreadable, group)
	} else {
		in.survey.Logs = append(in.survey.Logs, *logs.best(nil).Log)
	}
}

// surveyLog passes nil if no part of a log is readable.
func (in *inspector) surveyLog(image *journal.Image, add func(*Log)) {
	log := in.logOf(image.Group, image.Replica, image.Folder)
	extents := image.Extents()
	if len(extents) == 0 {
		in.replayLog(image, log, add)
		return
	}

	// The frames from the first extent on may be forecasts, so those entries are taken from the journal.
	log.Hidden = []api.Index{extents[0].Index}
	segment.SurelyApplied(log, segment.Extent(extents[len(extents)-1]), func(applied api.Index) {
		if applied > image.Last() {
			in.end(ErrJournal)
			return
		}
		in.replayLog(image, log, add)
	})
}

// replayLog applies the entries of a log's segments, and then those of its journal.
func (in *inspector) replayLog(image *journal.Image, log segment.Log, add func(*Log)) {
	r := &replay{Group: image.Group, Replica: image.Replica, markers: in.survey.Markers}
	salvage := segment.Salvage{Log: log, Synced: segment.Position(image.Checkpoint), HistoryBytes: historyBytes, Replayer: r}
	if in.Verify {
		salvage.HistoryBytes = math.MaxInt64
	}
	salvage.Run(func(files segment.Salvaged, err error) {
		finish := func() { in.lookBehindDamage(r, image, new(r.result(files)), add) }
		r.confirm()
		switch {
		case errors.Is(err, segment.ErrDamaged):
			in.lookBehindDamage(r, image, nil, add)
		case err != nil:
			in.end(fmt.Errorf("read %s: %w", salvage.Log.Folder, err))
		case r.Last > image.Last() || r.LastTerm > image.Hard.Term:
			in.end(ErrJournal)
		case files.Short:
			r.LostTail, r.Cut = true, segment.File{Segment: files.End.Segment, Length: files.End.Length}
			finish()
		default:
			in.replayJournal(r, image.Extents(), finish)
		}
	})
}

// lookBehindDamage passes on the part of a log that opens, which may be nil, unless a rebuild saves more.
func (in *inspector) lookBehindDamage(r *replay, image *journal.Image, opens *Log, then func(*Log)) {
	if r.Group == api.MetaGroup || r.shard != nil || opens != nil && !opens.Rebuilt && !opens.LostTail {
		then(opens)
		return
	}
	in.sift(r.Log, image, in.survey.Markers, func(left *remains) {
		switch {
		case !left.isPartition || opens != nil && !opens.Rebuilt && left.Last <= opens.Last && left.LastTerm <= opens.LastTerm:
			then(opens)
		case image != nil && left.Last > image.Last():
			in.end(ErrJournal)
		default: // the rebuild must find the same frames, even after a power failure
			in.syncFolder(left.files.Folder, func() { then(new(left.Log)) })
		}
	})
}

// replayJournal applies the entries that only the journal has, up to the first whose data is damaged.
func (in *inspector) replayJournal(r *replay, extents []journal.Extent, then func()) {
	image := in.journal.Log(r.Group, r.Replica)
	for len(extents) > 0 && extents[0].Index <= r.Last {
		extents = extents[1:]
	}
	for r.Last < image.Last() && (len(extents) == 0 || r.Last+1 < extents[0].Index) {
		if !in.replayNext(r, nil) {
			return
		}
	}
	if len(extents) == 0 {
		then()
		return
	}
	x := segment.Extent(extents[0])
	x.Load(in.logOf(r.Group, image.Replica, image.Folder), func(data []byte, err error) {
		if err != nil {
			r.LostTail, r.Cut = true, segment.File{Segment: x.Segment, Length: x.Position}
			then()
		} else if in.replayNext(r, data) {
			in.replayJournal(r, extents, then)
		}
	})
}

// replayNext applies the journal's next entry. data is that of its extent, if it has one. On an error
// replayNext ends the job, and returns false.
func (in *inspector) replayNext(r *replay, data []byte) bool {
	image := in.journal.Log(r.Group, r.Replica)
	e := image.Entries(r.Last+1, r.Last+2, 0)[0]
	if data == nil {
		data = e.GetData()
	}
	if err := r.ApplyFrame(segment.Frame{Type: e.GetType(), Index: r.Last + 1, Term: api.Term(e.GetTerm()), Data: data}); err != nil {
		in.end(fmt.Errorf("entry %d of group %d: %w", e.GetIndex(), r.Group, err))
		return false
	}
	if r.Last <= image.Hard.Commit {
		r.confirm()
	}
	return true
}
