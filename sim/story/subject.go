package story

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// subject says what a failure is about, in the names of the recording.
type subject struct {
	// Subject has the fields of a violation. For an anomaly it has only the consumer group's members.
	oracle.Subject
	name oracle.Name
	// partition is "" if there is none. offset is then histories.NoOffset, and record is
	// histories.Unreadable.
	partition string
	offset    api.Offset
	record    histories.Value
	// hosts are the short names of the nodes and clients involved.
	hosts []string
	// anomaly is nil for a violation. culprit is the event of the history that the anomaly blames.
	anomaly *checker.Anomaly
	culprit histories.Index
	// lyingDisks is plan.Plan.LyingDisks.
	lyingDisks bool
}

// rogue is the client that breaks rules on purpose.
const rogue = "raw"

// subjectOf returns what a finding of a run is about.
func subjectOf(r *sim.Result, f sim.Finding) subject {
	s := subject{name: oracle.Name(f.Name), offset: histories.NoOffset, record: histories.Unreadable}
	if a := f.Anomaly; a != nil {
		s.partition, s.offset, s.record, s.Members = Place(a.Topic, a.Partition), a.Offset, a.Value, a.Members
		s.anomaly, s.culprit = a, a.WrongEvent(r.History)
		if a.Group != "" && a.Txn == 0 {
			s.Aspects = []oracle.Aspect{oracle.Consumers}
		}
		if a.Group == plan.KafkaGroupName {
			s.Aspects = append(s.Aspects, oracle.KafkaGroup)
		}
	} else {
		s.addViolation(r)
	}
	for _, id := range s.Members {
		if host := hostOfMember(r, id); host != "" {
			s.hosts = append(s.hosts, host)
		}
	}
	if rec := r.Recording; rec.Found > 0 && rec.Found <= len(rec.Events) && rec.Events[rec.Found-1].Host == rogue {
		s.hosts = append(s.hosts, rogue)
	}
	return s
}

func (s *subject) addViolation(r *sim.Result) {
	if about := r.Violation.About; about != nil {
		s.Subject = *about
	}
	for _, host := range s.Hosts {
		s.hosts = append(s.hosts, recording.Name(host))
	}
	if group, ok := recording.GroupOfPath(s.Path); ok && len(s.Groups) == 0 {
		s.Subject = s.In(group)
	}
	if len(s.Groups) > 0 {
		s.partition = r.Recording.Partition(s.Groups[0])
	}
	if c := r.Concerned; c != nil {
		s.partition, s.offset, s.record = c.Key.String(), c.Offset, c.Value
	}
}

// hostOfMember returns the client on which a member of the consumer group runs, or "".
func hostOfMember(r *sim.Result, id uint64) string {
	for i := range r.Recording.Events {
		e := &r.Recording.Events[i]
		if e.Kind == recording.Owned && r.History.Events[e.Index].Note.Member == id || e.Asks(recording.Beat) && e.Call.Member == id {
			return e.Host
		}
	}
	return ""
}

// names reports whether a host is involved in the failure.
func (s *subject) names(host string) bool { return slices.Contains(s.hosts, host) }

// stuck reports whether the failure is that something did not happen.
func (s *subject) stuck() bool { return s.name == testbed.Stuck || s.Has(oracle.Waiting) }

// ofReplica reports whether the failure is about the replica on the first of its hosts.
func (s *subject) ofReplica() bool {
	return len(s.Groups) > 0 && len(s.Hosts) > 0 && recording.IsNode(s.hosts[0]) && s.record < 0
}

// ofMarkers reports whether the oracle has found a marker wrong or missing.
func (s *subject) ofMarkers() bool {
	return s.name == oracle.WrongMarker || s.name == oracle.MarkerMissing || s.name == oracle.WriteAfterMarker
}

// twiceInLog reports whether the log itself has the failure's record twice, whatever clients saw.
func (s *subject) twiceInLog() bool {
	return s.anomaly != nil && s.anomaly.Name == checker.Duplicate && s.anomaly.Culprit == 0
}
