package appjudge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// ownership is who had the partitions at the end of a run. It ignores the moves of a shutdown.
type ownership struct {
	// holder has the last Assigned event. Without a group it has the last Delivered event.
	holder map[groupPartition]*event
	// held counts the members of an instance that own a partition. A replaced member may outlast its successor's join.
	held map[instancePartition]int
	// latest has the last instance of each process.
	latest map[string]*applog.Instance
	// unowned has the Sent events of expelled instances that had no partition in any group, and the Delivered
	// events of partitions that the receiver had lost.
	unowned map[*event]bool
}

func (v *evidence) findOwners() {
	o := ownership{map[groupPartition]*event{}, map[instancePartition]int{}, map[string]*applog.Instance{}, map[*event]bool{}}
	owned := map[*applog.Instance]int{}
	for _, e := range v.Events {
		change := 0
		switch {
		case e.Kind == applog.Started:
			o.latest[e.By.Process] = e.By
		case e.Kind == applog.Assigned:
			change = 1
		case e.Kind == applog.Revoked:
			change = -1
		case e.Kind == applog.Sent && owned[e.By] <= 0 && v.expulsion(e) != nil:
			o.unowned[e] = true
		}
		if owned[e.By] += change; !e.Before(e.By.Stopping) {
			continue
		}
		own := instancePartition{e.By, e.Partition}
		if e.Kind == applog.Delivered && o.held[own] <= 0 && first(v.revoked[own]).Before(e) {
			o.unowned[e] = true
		}
		if o.held[own] += change; change > 0 || e.Kind == applog.Delivered && e.Group == nil {
			o.holder[groupPartition{e.Group, e.Partition}] = e
		}
	}
	v.owners = o
}

// whyStalled blames the process that should have finished a record for one of the groups.
func (v *evidence) whyStalled(groups []*applog.Group, r *record) blame {
	if open := v.firstOpen[r.Partition]; open != nil && open.Offset < r.Offset && len(r.Deliveries) == 0 {
		return whyOpen(open.Batch.Sent)
	}
	if d := last(r.Deliveries); isShared(d) && v.owners.latest[d.By.Process] == d.By && (d.By.End == nil || d.By.Stopping != nil) {
		return blame{cause: stuck, instance: d.By}
	}
	holder := v.owners.holder[groupPartition{nil, r.Partition}]
	for _, g := range groups {
		if v.passing(g, r) == nil {
			holder = cmp.Or(v.owners.holder[groupPartition{g, r.Partition}], holder)
		}
	}
	if holder == nil {
		return blame{cause: unread}
	}
	why := blame{cause: notFetching, instance: cmp.Or(v.owners.latest[holder.By.Process], holder.By)}
	switch in := why.instance; {
	case in.End != nil && in.Stopping == nil && !crashed(in):
		why.cause = exitedEarly
	case awaitedBy(in) != nil:
		why = blame{cause: holdsUpRebalance, instance: awaitedBy(in)}
	case in != holder.By || holder.Group != nil && v.owners.held[instancePartition{in, r.Partition}] <= 0:
		why.cause = notBack
	case slices.ContainsFunc(r.Deliveries, func(d *event) bool { return d.By == in }):
		why.cause = stuck
	}
	return why
}

// awaitedBy returns a running member for which the join of an instance waits, or nil.
func awaitedBy(in *applog.Instance) *applog.Instance {
	for _, m := range in.Joining {
		if len(m.By.Joining) == 0 && (m.By.End == nil || m.By.Stopping != nil) {
			return m.By
		}
	}
	return nil
}

// whyOpen blames the author of a request whose transaction has not ended.
func whyOpen(e *event) blame {
	if stop := cmp.Or(e.By.Stopping, e.By.End); stop == nil || stop.At-e.At >= stallTime {
		return blame{stuckInTransaction, e.By, e}
	}
	return blame{leftOpen, e.By, e}
}

// Gone returns the warning about an instance that is outside its group, while others do its work. If the
// instance has exited, that may be intended, so it gets only a note.
func Gone(in *applog.Instance, group string) Finding {
	if in.End != nil {
		return note(ConsumerGone, exitedEarly.fix, "%s ended without an error, and group %s went on without it", in.Process, quote([]byte(group)))[0]
	}
	return Finding{
		Name: ConsumerGone, Warning: true, Stalled: in, Fix: notBack.fix,
		Message: fmt.Sprintf("%s still runs, but never came back to group %s", in.Process, quote([]byte(group))),
		Cause:   "its consumer has stopped, and the other members hide that by doing its work",
	}
}

// Output returns the last log lines of the stalled process under a heading, or "" if none has stalled.
func (f Finding) Output() string {
	if f.Stalled == nil {
		return ""
	}
	return strings.Join(lastOutput(f.Stalled.Process, f.Stalled.LastLines), "\n")
}
