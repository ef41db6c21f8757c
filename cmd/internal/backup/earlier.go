package backup

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// keepEarlier gives m what the folder keeps of earlier runs: the topics that were lost within
// KeepDeleted or are being restored, and the last complete run for as long as no later one is complete.
// The ranges of shares have one limit for all runs, and the newest come first.
func (r *run) keepEarlier(m *backupdir.Manifest) {
	old, ranges := r.folder.Complete, limitRanges(m, maxRanges)
	last := backupdir.Earlier{Manifest: *old, Replaced: m.Time, Whole: len(old.Incomplete) == 0}
	last.Earlier = nil
	for _, t := range old.Topics {
		if r.isRestoring(t.Name) {
			last.Lost = append(last.Lost, t.Name)
		} else if what := loss(t, m.Topic(t.Name)); what != "" {
			last.Lost = append(last.Lost, t.Name)
			r.note("topic %q %s; the copy of run %d is kept until %s", t.Name, what, old.Run, m.Time.Add(r.KeepDeleted).Format(time.RFC3339))
		}
	}
	for _, e := range append([]backupdir.Earlier{last}, old.Earlier...) {
		if len(e.Lost) > 0 && max(m.Time.Sub(e.Replaced), 0) >= r.KeepDeleted && !slices.ContainsFunc(e.Lost, r.isRestoring) {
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

// loss says how a topic may have lost records by mistake, or returns "". Steady retention is no loss,
// because keeping each run would make the manifest grow with the square of their frequency.
func loss(old backupdir.Topic, now *backupdir.Topic) string {
	switch {
	case now == nil:
		return "no longer exists"
	case now.ID != old.ID:
		return "was deleted and created again"
	case !maps.Equal(now.Recoveries, old.Recoveries):
		return "has a recovered partition, which is copied anew"
	}
	for _, name := range []string{"cleanup.policy", "retention.bytes", "retention.ms"} {
		if old.Configs[name] != now.Configs[name] {
			return "has another " + name
		}
	}
	for n, p := range old.Partitions[:min(len(old.Partitions), len(now.Partitions))] {
		if len(p.Files) > 0 && now.Partitions[n].Start > middle(p) {
			return "has deleted most records of a partition"
		}
	}
	return ""
}

func middle(p backupdir.Partition) api.Offset { return p.Start + (p.End-p.Start)/2 }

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
