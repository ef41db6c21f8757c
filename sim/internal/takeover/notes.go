package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// This file tells the history of the recoveries under load.

// submitted is a recovery whose plan the operator has accepted.
type submitted struct {
	plan  *api.RecoveryPlan
	group api.GroupID
}

// expectEnd is called before a plan is sent.
func (d *Drill) expectEnd(q *api.RecoverPartitionRequest) {
	p, unknown := d.run.Oracle.Meta().Resolve(q.Topic, q.Partition)
	if d.run.Plan.RecoveryUnderLoad && unknown == nil && p.Topic.Name != api.GroupsTopic {
		d.unnoted = append(d.unnoted, submitted{q.Plan, p.Group})
	}
}

// noteEnds is called after each event. It writes the notes of the recoveries that have just ended.
func (d *Drill) noteEnds() {
	d.unnoted = slices.DeleteFunc(d.unnoted, func(s submitted) bool {
		p := d.run.Oracle.Meta().PartitionOf(s.group)
		if p == nil || p.Recovery.Term < api.Term(s.plan.Term) || p.Recovery.Pending {
			return p == nil
		}

		next := d.run.Oracle.FirstNewOffset(s.group)
		note := histories.Note{Op: histories.Recovered, Partition: p.Number, Offset: next, Next: next}
		// Without a cut the survivor has all records, whatever its plan fears. Then the note only announces the leap.
		if d.run.Plan.RecoveryBehindCut {
			note.Offset = api.Offset(s.plan.LogEnd)
		}
		for _, t := range d.run.Oracle.Topics() {
			if slices.Contains(t.Groups, s.group) {
				note.Topic = d.run.RecordedTopic(t.Name, t.Nth)
			}
		}
		if note.Topic != "" {
			d.run.Recorder.Note(d.run.Now(), note)
		}
		return true
	})
}
