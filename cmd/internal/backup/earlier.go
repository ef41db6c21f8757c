package backup

import (
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// sharedCopies is the number of kept copies of a topic from which on later deletions share one. Each copy lists all
// files of its topic. So if a program deletes records all the time, the manifest would otherwise grow with the square
// of the runs' frequency.
const sharedCopies = 8

// keepEarlier gives m what the folder keeps of earlier runs: the topics that were lost within
// KeepDeleted or are being restored, and the last complete run for as long as no later one is complete.
// The ranges of shares have one limit for all runs, and the newest come first.
func (r *run) keepEarlier(m *backupdir.Manifest) {
	old, ranges := r.folder.Complete, limitRanges(m, maxRanges)
	last := backupdir.Earlier{Manifest: *old, Replaced: m.Time, Whole: len(old.Incomplete) == 0}
	last.Earlier = nil
	runs := append([]backupdir.Earlier{last}, old.Earlier...)
	for _, t := range old.Topics {
		if r.isRestoring(t.Name) {
			runs[0].Lost = append(runs[0].Lost, t.Name)
		} else {
			r.keepIfLost(m, &t, runs)
		}
	}
	for _, e := range runs {
		if len(e.Lost) > 0 && max(m.Time.Sub(e.KeptSince()), 0) >= r.KeepDeleted && !slices.ContainsFunc(e.Lost, r.isRestoring) {
			r.note("the copy of %q from run %d has expired", e.Lost, e.Run)
			e.Lost = nil
		}
		if !e.Whole || len(m.Incomplete) == 0 {
			narrow(&e)
		}
		if len(e.Topics) > 0 {
			ranges = limitRanges(&e.Manifest, ranges)
			m.Earlier = append(m.Earlier, e)
		}
	}
}

// keepIfLost marks a run that has the records which a topic of the last run has lost. That run is the first of runs.
func (r *run) keepIfLost(m *backupdir.Manifest, t *backupdir.Topic, runs []backupdir.Earlier) {
	var keeper *backupdir.Earlier
	what := replacement(t, m.Topic(t.Name))
	if what == "" {
		gone := r.unexplained(m, t)
		if len(gone) == 0 {
			return
		}
		what = "has lost records that its retention does not explain"
		keeper = r.sharedCopy(m.Time, t, gone, runs[1:])
	}
	if keeper != nil {
		keeper.Renewed = m.Time
	} else {
		keeper = &runs[0]
		keeper.Lost = append(keeper.Lost, t.Name)
	}
	r.note("topic %q %s; the copy of run %d is kept until %s", t.Name, what, keeper.Run, m.Time.Add(r.KeepDeleted).Format(time.RFC3339))
}

// sharedCopy returns the newest kept copy of a topic that has many, if it has all the deleted records too. Otherwise it
// returns nil. The copy must be recent, so that no record outlasts its deletion by much more than KeepDeleted.
func (r *run) sharedCopy(now time.Time, t *backupdir.Topic, gone []deletion, kept []backupdir.Earlier) *backupdir.Earlier {
	var copies []*backupdir.Earlier
	for i := range kept {
		if slices.Contains(kept[i].Lost, t.Name) {
			copies = append(copies, &kept[i])
		}
	}
	if len(copies) < sharedCopies || now.Sub(copies[0].Replaced) >= r.KeepDeleted/sharedCopies {
		return nil
	}
	held := copies[0].Topic(t.Name)
	if held == nil || replacement(held, t) != "" || len(held.Partitions) != len(t.Partitions) {
		return nil
	}
	for _, d := range gone {
		// A tail lacks the transactions that have committed since.
		if p := held.Partitions[d.partition]; d.from < p.Start || d.to > p.End-p.Tail {
			return nil
		}
	}
	return copies[0]
}

// narrow reduces a run to its lost topics and their group offsets.
func narrow(e *backupdir.Earlier) {
	groups := groupsOf(&e.Manifest)
	e.Topics = slices.DeleteFunc(slices.Clone(e.Topics), func(t backupdir.Topic) bool {
		_, lost := slices.BinarySearch(e.Lost, t.Name)
		return !lost
	})
	e.Quotas, e.GroupConfigs = nil, nil
	e.Groups, e.Users, e.ACLs, e.Whole = clampGroups(groups, &e.Manifest), nil, nil, false
}
