package appjudge

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

var inTopic, outTopic = applog.Partition{Topic: "in"}, applog.Partition{Topic: "out"}

// script builds an account from steps such as "A gets 01; A writes ab; A commits 2". Each letter is the
// key of a record, and each digit an offset in the input. The process Z has a group of its own. A third word
// after the process names another topic, as in "A writes a retry".
type script struct {
	applog.Log
	instances map[string]*applog.Instance
	open      map[*applog.Instance]*applog.Transaction
	originals map[rune]*record
}

// play begins with an input that has the given keys. Those in upper case are aborted.
func play(input, steps string) *applog.Log {
	s := &script{instances: map[string]*applog.Instance{}, open: map[*applog.Instance]*applog.Transaction{}, originals: map[rune]*record{}}
	s.Stored = map[applog.Partition][]*record{}
	for _, name := range []string{"g", "z"} {
		s.Groups = append(s.Groups, &applog.Group{Name: name, Committed: map[applog.Partition]api.Offset{}})
	}
	feeder := &applog.Instance{Harness: true}
	for i, key := range strings.ToLower(input) {
		r := s.send(feeder, inTopic, key)
		if s.store(r); rune(input[i]) != key {
			r.Batch.Transaction = &applog.Transaction{End: r.Batch.Stored}
		}
	}
	for step := range strings.SplitSeq(steps, ";") {
		words := append(strings.Fields(step), "-")
		e := event{By: s.instances[words[0]], Partition: inTopic, Group: s.Groups[strings.Count(words[0], "Z")]}
		if e.By == nil {
			e.By, e.Group.Committed[inTopic] = &applog.Instance{Process: words[0]}, -1
			s.instances[words[0]] = s.add(applog.Assigned, e).By
		}
		if len(words) > 4 {
			e.Partition.Topic = words[3]
		}
		for _, argument := range words[2] {
			s.step(e, words[1], argument)
		}
	}
	return &s.Log
}

func (s *script) step(e event, verb string, argument rune) {
	in, t := e.By, s.open[e.By]
	switch e.Offset, e.Transaction = api.Offset(argument-'0'), t; verb {
	case "gets":
		e.Records = s.Stored[e.Partition][e.Offset:][:1]
		e.Records[0].Deliveries = append(e.Records[0].Deliveries, s.add(applog.Delivered, e))
	case "writes", "fails":
		if e.Partition == inTopic {
			e.Partition = outTopic
		}
		if s.originals[argument] = s.send(in, e.Partition, argument); verb == "writes" {
			s.store(s.originals[argument])
		}
	case "is-denied", "is-redirected":
		r := s.send(in, outTopic, argument)
		e.Partition = outTopic
		if e.Records, e.Code = []*record{r}, api.Code_NOT_LEADER; verb == "is-denied" {
			e.Code = api.Code_TOPIC_AUTHORIZATION_FAILED
		}
		r.Batch.Refused = s.add(applog.Refused, e)
	case "retries":
		r := s.send(in, outTopic, argument)
		r.RetryOf = s.originals[argument]
		s.store(r)
	case "commits":
		e.Transaction, e.Request = nil, s.add(applog.CommitSent, e)
		s.add(applog.Committed, e)
	case "begins":
		s.open[in] = &applog.Transaction{Begin: s.add(applog.CommitSent, e)}
		s.Transactions = append(s.Transactions, s.open[in])
	case "stages":
		t.Offsets = append(t.Offsets, s.add(applog.CommitSent, e))
	case "ends", "aborts":
		if t.End, t.Committed, s.open[in] = s.add(applog.Ended, e), verb == "ends", nil; e.Offset > 0 {
			e.Request = t.Begin
			t.Offsets = append(t.Offsets, s.add(applog.Committed, e))
		}
	default:
		s.processStep(e, verb, argument)
	}
}

// processStep plays a step that involves no record or commit.
func (s *script) processStep(e event, verb string, argument rune) {
	switch in := e.By; verb {
	case "stops":
		in.Stopping = s.add(applog.Stopping, e)
	case "exits":
		in.End = s.add(applog.Exited, e)
	case "dies":
		in.End = s.add(applog.Killed, e)
	case "is-cut-off":
		s.add(applog.CallFailed, event{By: in, Service: "db"})
	case "misses-answer":
		s.add(applog.AnswerLost, event{By: in, Service: "db"})
	case "reconnects":
		s.add(applog.Reconnected, event{By: in, Service: "db"})
	case "forgoes-acks":
		in.NoAcks = true
	case "names-member":
		in.Fenceable = true
	case "idles":
		s.Now += 60 * env.Second
	case "is-expelled":
		s.add(applog.Expelled, e)
		s.add(applog.Revoked, e)
	case "rejoins":
		s.add(applog.Revoked, e)
		s.add(applog.Assigned, e)
	case "waits-for":
		in.Joining = append(in.Joining, &applog.Member{By: s.instances[string(argument)]})
	case "owns":
		e.Group.Committed[e.Partition] = -1
		s.add(applog.Assigned, e)
	case "jumps":
		s.add(applog.SoughtEnd, e)
	default:
		panic("unknown step: " + verb)
	}
}

func (s *script) add(kind applog.Kind, e event) *event {
	s.Now += env.Millisecond
	e.Kind, e.Index, e.At = kind, len(s.Events), s.Now
	s.Events = append(s.Events, &e)
	return &e
}

func (s *script) send(in *applog.Instance, p applog.Partition, key rune) *record {
	r := &record{Key: []byte(string(key)), Value: []byte(p.Topic), Partition: p, Offset: -1}
	if key == '_' {
		r.Key = nil
	}
	sent := s.add(applog.Sent, event{By: in, Partition: p, Records: []*record{r}, Transaction: s.open[in]})
	r.Batch = &applog.Batch{Records: sent.Records, Sent: sent, Transaction: sent.Transaction}
	return r
}

func (s *script) store(r *record) {
	r.Offset, r.Batch.Stored = api.Offset(len(s.Stored[r.Partition])), s.add(applog.Stored, *r.Batch.Sent)
	r.Batch.Stored.Request, s.Stored[r.Partition] = r.Batch.Sent, append(s.Stored[r.Partition], r)
}
