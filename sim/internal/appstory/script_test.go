package appstory

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

var (
	orders   = applog.Partition{Topic: "orders"}
	invoices = applog.Partition{Topic: "invoices"}
)

// script builds a run in which each event takes a millisecond.
type script struct {
	Run
	group          *applog.Group
	feed, ann, bob *applog.Instance
}

func newScript() *script {
	s := &script{group: &applog.Group{Name: "billing"}, feed: &applog.Instance{Process: "test", Harness: true}}
	s.Run = Run{Name: "assertion", Log: &applog.Log{Stored: map[applog.Partition][]*applog.Record{}}, History: &histories.History{}}
	s.ann, s.bob = &applog.Instance{Process: "ann", Nth: 1}, &applog.Instance{Process: "bob", Nth: 1}
	s.add(s.ann, applog.Started)
	s.add(s.bob, applog.Started)
	s.add(s.ann, applog.Assigned)
	return s
}

func (s *script) add(by *applog.Instance, kind applog.Kind, records ...*applog.Record) *applog.Event {
	e := &applog.Event{Index: len(s.Log.Events), At: s.End, Kind: kind, By: by, Group: s.group, Partition: orders, Records: records}
	if len(records) > 0 {
		e.Partition, e.Offset = records[0].Partition, records[0].Offset
	}
	s.Log.Events, s.End = append(s.Log.Events, e), s.End+env.Millisecond
	return e
}

func (s *script) write(by *applog.Instance, p applog.Partition, key, value string) *applog.Record {
	r := &applog.Record{Key: []byte(key), Value: []byte(value), Partition: p, Offset: api.Offset(len(s.Log.Stored[p]))}
	r.Batch = &applog.Batch{Records: []*applog.Record{r}, Sent: s.add(by, applog.Sent, r), Stored: s.add(by, applog.Stored, r)}
	s.Log.Stored[p] = append(s.Log.Stored[p], r)
	return r
}

func (s *script) deliver(to *applog.Instance, r *applog.Record) {
	r.Deliveries = append(r.Deliveries, s.add(to, applog.Delivered, r))
}

func (s *script) commit(by *applog.Instance, kind applog.Kind, offset api.Offset) *applog.Event {
	e := s.add(by, kind)
	e.Offset = offset
	return e
}

func (s *script) fault(target, name string, phase histories.Phase) {
	note := &histories.Note{Op: histories.Fault, Name: name, Target: target, Phase: phase}
	s.History.Events = append(s.History.Events, histories.Event{Kind: histories.Noted, Time: histories.Time(s.End), Note: note})
}

func (s *script) log(by *applog.Instance, line string) {
	s.Notes = append(s.Notes, Note{At: s.End, Process: by.Process, Text: Logs + line, Warning: strings.HasPrefix(line, "WARN")})
}

// handOver pauses ann until bob has her partition.
func (s *script) handOver() {
	s.fault("ann", "paused", histories.Begin)
	s.add(s.ann, applog.Expelled)
	s.add(s.ann, applog.Revoked)
	s.add(s.bob, applog.Assigned)
	s.fault("ann", "paused", histories.End)
}

func (s *script) find(name string, culprit *applog.Event, records ...*applog.Record) {
	s.Name = name
	s.Findings = []appjudge.Finding{{Name: name, Message: "what", Cause: "why", Fix: "how", Records: records, Culprit: culprit}}
}

func (s *script) text() string {
	var b strings.Builder
	_ = Tell(s.Run).Write(&b)
	return b.String()
}

// mustTell compares all of the story but its first line.
func (s *script) mustTell(t *testing.T, want string) {
	t.Helper()
	if _, got, _ := strings.Cut(s.text(), "\n"); "\n"+got != want {
		t.Errorf("the story is\n%swant%s", got, want)
	}
}
