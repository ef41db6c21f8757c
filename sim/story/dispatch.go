package story

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// dispatcher passes each event to the narrator that describes it. It must get each event once and
// in order, because the narrators track state.
type dispatcher struct {
	*facts
	replicas  *replicas
	members   *members
	record    *recordPath
	partition *partitionLog
	requests  *requests
	hosts     *hosts
	faults    *faults
	txns      *transactions
}

func newDispatcher(f *facts) *dispatcher {
	r, m := newReplicas(f), newMembers(f)
	return &dispatcher{
		facts: f, replicas: r, members: m, record: newRecordPath(f), partition: newPartitionLog(f, r),
		requests: newRequests(f), hosts: newHosts(f, r, m), faults: newFaults(f, r), txns: newTransactions(f),
	}
}

// describe returns the text and the relevance score of event i.
func (d *dispatcher) describe(i int) (string, int) {
	e := &d.recording.Events[i]
	proves := (e.Kind == recording.Asked || e.Kind == recording.Told) && slices.Contains(d.witness, e.Index)
	if text, worth := d.txns.step(i); worth > 0 && !proves {
		return text, worth
	}
	if d.members.ofOtherGroup(e) {
		return "", 0
	}
	switch e.Kind {
	case recording.Started:
		return d.hosts.start(e)
	case recording.Stopped:
		d.replicas.stop(e.Host)
		return d.members.stop(e.Host)
	case recording.Noted:
		if e.Fault != nil {
			d.faults.add(i)
			return "", 0
		}
		return d.hosts.note(e)
	case recording.Asked, recording.Told:
		if proves {
			return witnessOperation(d.facts, i), 2 * most
		}
		return d.members.operation(e)
	case recording.Owned:
		return d.members.ownership(e)
	case recording.Changed:
		return d.replicas.change(e)
	case recording.Arrived:
		return "", 0
	}
	return d.describeIO(i)
}

// describeIO describes event i, a sent message or a disk operation. The first narrator that gives
// the event a score describes it.
func (d *dispatcher) describeIO(i int) (string, int) {
	e := &d.recording.Events[i]
	if i == d.doubtful {
		return circumstances(d.facts, d.replicas, i), 2 * most
	}
	if len(d.txns.steps) > 0 {
		return "", 0 // the steps of a transaction say more than the replication of one of its records
	}
	if text, worth := d.requests.exchange(e); worth > 0 {
		return text, worth
	}
	if text, worth := d.record.otherProduce(e); worth > 0 {
		return text, worth
	}
	for j := range e.Parts {
		if p := &e.Parts[j]; p.Partition == d.about.partition {
			if text, worth := d.describePart(e, p); worth > 0 {
				return text, worth
			}
		}
	}
	if e.Kind == recording.Sent {
		return d.requests.message(e)
	}
	return fileWrite(d.facts, i)
}

// describePart describes p, the part of an event that is about the failure's partition.
func (d *dispatcher) describePart(e *recording.Event, p *recording.Part) (string, int) {
	switch {
	case p.Has(recording.TagKeeps), p.Has(recording.TagGives), p.Has(recording.TagGiven):
		return d.members.assignment(e, p)
	case d.about.Has(oracle.Consumers):
		return d.members.fetch(e, p)
	case e.File != nil && e.File.Op == disk.Remove:
		return d.replicas.deletion(e, p)
	case e.File != nil && e.File.Op == disk.Create:
		return d.partition.segment(e, p)
	case e.Kind == recording.Wrote:
		d.replicas.noteWrite(e.Host, p)
		if text, worth := d.partition.piece(e, p); worth > 0 {
			return text, worth
		}
	}
	if name := d.record.nameIn(e, p); name != "" {
		return d.record.step(e, p, name)
	}
	if d.about.record < 0 && (d.about.offset < 0 || len(p.Values) == 0) {
		return d.partition.background(e, p)
	}
	return d.record.otherRecord(e, p)
}

// hindsight returns the lines that need a view of the whole run, such as a member's last heartbeat.
// Call it after describe has seen all events up to the failure.
func (d *dispatcher) hindsight() (found []candidate) {
	f := d.facts
	if f.about.Has(oracle.Consumers) {
		found = lastHeartbeats(f)
	} else if f.about.Has(oracle.Leaders) || f.about.stuck() {
		found = d.replicas.lastStates()
	}
	if f.about.stuck() {
		found = append(found, silences(f)...)
	}
	return append(found, fetchBehindRead(f)...)
}
