package recovery

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
)

// damagedJournal is the fingerprint of a journal that does not open. No node starts with one, so its
// logs cannot change.
const damagedJournal = "damaged"

// LostJournal reports whether the survivor's journal is damaged or missing. Its logs then have the entries
// of their segments, and those of the journal's intact batches that continue them.
func (s *Survey) LostJournal() bool { return s.Journal == damagedJournal }

func (j *job) list(folder string, then func([]env.FileInfo)) {
	j.List(folder, func(entries []env.FileInfo, err error) { j.ifOK(func() { then(entries) })(err) })
}

// surveyFolders finds the logs by the names of their folders.
func (in *inspector) surveyFolders(then func()) {
	in.listGroups(func(groups []api.GroupID) { inTurn(in.toSurvey(groups), in.surveyGroup, then) })
}

// listGroups passes on the raft groups that have a folder, ascending.
func (in *inspector) listGroups(then func([]api.GroupID)) {
	parent := path.Join(broker.GroupFolder(api.MetaGroup), "..") + "/"
	in.list(parent, func(entries []env.FileInfo) {
		var groups []api.GroupID
		for _, e := range entries {
			var group api.GroupID
			if _, err := fmt.Sscanf(e.Name, parent+"%d/", &group); err == nil && e.Name == broker.GroupFolder(group) {
				groups = append(groups, group)
			}
		}
		slices.Sort(groups)
		then(groups)
	})
}

// surveyGroup takes the best of a group's logs. There are two while one is copied from a leader.
func (in *inspector) surveyGroup(group api.GroupID, then func()) {
	var logs candidates
	survey := func(e env.FileInfo, next func()) {
		r := &replay{Group: group, markers: in.survey.Markers}
		_, err := fmt.Sscanf(e.Name, broker.GroupFolder(group)+"%d-%d/", &r.Replica, &r.Folder)
		if err != nil || r.Replica == 0 || r.Folder == 0 {
			next()
			return
		}
		in.surveySegments(r, in.logOf(group, r.Replica, r.Folder), func(log *Log) {
			if log != nil {
				logs = append(logs, candidate{Log: log})
				in.survey.Term = max(in.survey.Term, log.LastTerm)
			}
			next()
		})
	}
	in.list(broker.GroupFolder(group), func(entries []env.FileInfo) {
		inTurn(entries, survey, func() {
			in.addBest(group, logs)
			then()
		})
	})
}

// surveySegments reads a log to its last valid frame, and passes nil if no part of it opens. It syncs
// the files, because only the journal knew which of them are durable.
func (in *inspector) surveySegments(r *replay, log segment.Log, then func(*Log)) {
	salvage := segment.Salvage{
		Log: log, Synced: segment.Position{Segment: math.MaxUint64}, HistoryBytes: math.MaxInt64, Replayer: unjournaled{r},
	}
	salvage.Run(func(files segment.Salvaged, err error) {
		switch {
		case errors.Is(err, errWrongForecast):
			// No node would start with that frame, so it counts as torn. The state has taken it, and must begin again.
			log.Hidden = append(log.Hidden, r.Last)
			in.surveySegments(r, log, then)
		case errors.Is(err, segment.ErrDamaged):
			in.lookBehindDamage(r, nil, nil, then)
		case err != nil:
			in.end(fmt.Errorf("read %s: %w", log.Folder, err))
		default:
			r.LostTail, r.Cut = true, segment.File{Segment: files.End.Segment, Length: files.End.Length}
			in.replayRescued(r, log, func() {
				in.syncFolder(log.Folder, func() { in.lookBehindDamage(r, nil, new(r.result(files)), then) })
			})
		}
	})
}

// errWrongForecast: a frame takes other offsets than the state machine gives its entry.
var errWrongForecast = errors.New("a frame was written ahead with a wrong header")

// unjournaled replays segments of which no journal says from where on their frames may be forecasts.
type unjournaled struct{ *replay }

// RestoreState implements segment.Replayer.
func (u unjournaled) RestoreState(st segment.State) error {
	err := u.replay.RestoreState(st)
	u.confirm()
	return err
}

// ApplyFrame implements segment.Replayer.
func (u unjournaled) ApplyFrame(fr segment.Frame) error {
	if err := u.replay.ApplyFrame(fr); err != nil {
		return err
	}
	switch {
	case u.records == nil || u.records.Level() < api.ProductionLevel || !fr.MayBeForecast():
		u.confirm()
	case fr.Kind != segment.KindLeap && u.End != fr.Base+api.Offset(fr.Count):
		return errWrongForecast
	}
	return nil
}

func (j *job) syncFolder(folder string, then func()) {
	j.list(folder, func(entries []env.FileInfo) {
		inTurn(append(entries, env.FileInfo{Name: folder}), func(e env.FileInfo, next func()) { j.Sync(e.Name, j.ifOK(next)) }, then)
	})
}

// ensureJournal replaces a lost journal by an empty one. A repeated run does so again.
func (a *applier) ensureJournal(then func()) {
	if !surveyOf(a.plan.surveys, a.self.ID).LostJournal() {
		then()
		return
	}
	// The folder stays, because it may be a mount point. The new journal syncs it.
	a.list(bootstrap.JournalFolder, func(entries []env.FileInfo) {
		for _, e := range entries {
			if bootstrap.IsJournalFile(e.Name) {
				a.Remove(e.Name)
			}
		}
		a.renewPair(func() { a.startJournal(false, a.ifOK(then)) })
	})
}

// renewPair ties the new journal to the data folder. The old one is refused if its disk turns up again.
func (a *applier) renewPair(then func()) {
	if !a.world.Paired {
		then()
		return
	}
	bootstrap.ReadPair(a.Files, func(pair bootstrap.Pair, err error) {
		a.ifOK(func() { pair.Renew(a.Files, a.world.Random, a.end, then) })(err)
	})
}
