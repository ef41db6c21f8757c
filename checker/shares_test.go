package checker_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// queueScript records what members do with one record, whose lock lasts 10 and whose limit is 2. A step
// such as "A:get" succeeds, unless it ends in ? (unknown), ! (failed) or < (under way until "A:>").
type queueScript struct {
	*histories.Recorder
	now   histories.Time
	term  int32
	begun map[string]func()
}

func playQueue(steps string) *histories.History {
	h := &histories.History{}
	s := queueScript{Recorder: histories.NewRecorder(h.Append), term: 5, begun: map[string]func(){}}
	s.Note(0, histories.Note{Op: histories.Share, Group: "q", DeliveryLimit: 2, Lock: 10})
	notes := map[string]histories.Note{
		"drained":   {Op: histories.Drained, Group: "q", Topic: "t", Offset: 1},
		"retention": {Op: histories.Retention}, "compaction": {Op: histories.Compaction},
		"limit3": {Op: histories.Share, Group: "q", DeliveryLimit: 3},
	}
	if !strings.HasPrefix(steps, "P:") {
		steps = "P:write " + steps
	}
	for step := range strings.FieldsSeq(steps) {
		if who, verb, found := strings.Cut(step, ":"); verb == ">" {
			s.begun[who]()
		} else if found {
			s.operate(who, verb)
		} else if n, found := notes[step]; found {
			s.Note(s.now, n)
		} else if _, err := fmt.Sscanf(step, "term%d", &s.term); err != nil {
			_, _ = fmt.Sscanf(step, "at%d", &s.now)
		}
	}
	return h
}

func (s *queueScript) operate(who, verb string) {
	c := histories.Call{Op: histories.Acquire, Group: "q", Member: uint64(who[0]), Topic: "t"}
	a := histories.Answer{Term: s.term}
	switch word := strings.TrimRight(verb, "?!<"); word {
	case "write", "stage":
		c, a = histories.Call{Op: histories.Produce, Topic: "t", Values: []histories.Value{7}, Txn: histories.Txn(strings.Count(word, "stage"))}, histories.Answer{}
	case "commit", "abort":
		c, a = histories.Call{Op: histories.EndTxn, Txn: 1, Commit: word == "commit"}, histories.Answer{}
	case "reset":
		c.Op, c.Member, a.Term = histories.ResetShare, 0, 0
	case "poll":
		a.Records = []histories.Record{}
	case "dirty":
		c.Isolation = api.Isolation_READ_UNCOMMITTED
		fallthrough
	case "get", "get2", "get3":
		a.Records = []histories.Record{{Value: 7, Deliveries: 1 + map[string]int16{"get2": 1, "get3": 2}[word]}}
	case "other":
		a.Records = []histories.Record{{Offset: 1, Value: 8, Deliveries: 1}}
	default:
		says := map[string]histories.Ack{"accept": histories.Accept, "release": histories.Release, "reject": histories.Reject, "renew": histories.Renew}
		c.Op, c.Offsets = histories.Acknowledge, []histories.GroupOffset{{Ack: says[word]}}
	}
	p := s.NewProcess()
	switch s.Invoke(s.now, p, c); verb[len(verb)-1] {
	case '?':
		s.Info(s.now, p, api.Code_TIMED_OUT)
	case '!':
		s.Fail(s.now, p, api.Code_NOT_LEADER)
	case '<':
		s.begun[who] = func() { s.Ok(s.now, p, a) }
	default:
		s.Ok(s.now, p, a)
	}
}

// Each script is right with the first text in the place of its *, and wrong with the second.
func TestShares(t *testing.T) {
	for _, c := range []struct {
		script, right, wrong string
		want                 checker.Name
	}{
		{"A:get * B:get2", "A:release", "A:accept", checker.Redelivered},
		{"A:get * term6 B:get", "A:reject?", "A:reject", checker.Redelivered},
		{"* B:>", "B:get< at10 A:get2 A:accept", "A:get A:accept B:get2<", checker.Redelivered},
		{"A:get A:accept * B:get", "X:reset", "X:reset!", checker.Redelivered},
		{"* A:get A:accept B:get", "X:reset?", "X:reset", checker.Redelivered},
		{"A:get * term4 B:get", "A:accept?", "A:accept", checker.StaleDelivery},

		{"A:get * B:get2 A:poll", "at10", "at9", checker.TwoHolders},
		{"A:get at5 * at12 B:get2 A:poll", "A:renew?", "A:renew", checker.TwoHolders},
		{"A:get * B:get2 A:poll", "A:release?", "A:release!", checker.TwoHolders},
		{"A:get * B:get2 A:poll", "term6", "", checker.TwoHolders},
		{"A:get B:get2 * A:poll", "term6", "", checker.TwoHolders},
		{"* A:get B:get2 A:poll", "term0", "", checker.TwoHolders},
		{"A:get B:get2 *", "A:poll?", "A:accept", checker.TwoHolders},
		{"A:get2< B:get * A:> A:poll B:poll", "B:release", "", checker.TwoHolders},

		{"A:get3 *", "limit3", "", checker.OverDelivered},
		{"A:get A:release B:get2 * A:get2", "B:release?", "B:release", checker.OverDelivered},

		{"* drained", "A:get A:accept", "A:poll", checker.Unsettled},
		{"A:get * drained", "A:reject?", "A:reject!", checker.Unsettled},
		{"A:get A:release * drained", "A:get2", "", checker.Unsettled},
		{"A:get * drained", "B:poll?", "B:poll!", checker.Unsettled},
		{"A:poll? * drained", "B:poll?", "", checker.Unsettled},
		{"* drained", "retention", "", checker.Unsettled},
		{"* drained", "compaction", "", checker.Unsettled},
		{"* drained", "X:reset?", "", checker.Unsettled},
		{"P:stage * drained", "P:abort", "P:commit", checker.Unsettled},

		{"*", "A:get", "A:other", checker.Phantom},
		{"* A:get", "P:write?", "P:write!", checker.G1a},
		{"P:stage P:abort *", "A:dirty", "A:get", checker.G1a},
		{"P:stage *", "P:commit? A:get", "A:get P:commit", checker.PrecommittedRead},
	} {
		h := playQueue(strings.Replace(c.script, "*", c.right, 1))
		if r := checker.Check(h, nil, checker.Options{}); r.Verdict != checker.Pass {
			t.Errorf("%q with %q: %s", c.script, c.right, accountOf(t, h, &r))
		}
		h = playQueue(strings.Replace(c.script, "*", c.wrong, 1))
		if r := checker.Check(h, nil, checker.Options{}); len(r.Anomalies) == 0 || r.Anomalies[0].Name != c.want || r.Anomalies[0].WrongEvent(h) == histories.Never {
			t.Errorf("%q with %q, want %s: %s", c.script, c.wrong, c.want, accountOf(t, h, &r))
		}
	}
}

func TestSharesCountWhatIsNotJudged(t *testing.T) {
	for script, want := range map[string]checker.ShareReport{
		"A:get B:get2 B:accept drained":  {Deliveries: 2, Settled: 1, UnjudgedLocks: 1},
		"A:get A:release B:get2 drained": {Deliveries: 2, Exhausted: 1},
		"A:get A:accept? drained":        {Deliveries: 1, Unjudged: 1},
		"A:poll? B:poll? drained":        {Unjudged: 1, Undelivered: 1},
	} {
		want.Group, want.Topic = "q", "t"
		if got := checker.Check(playQueue(script), nil, checker.Options{}).Shares[0]; got != want {
			t.Errorf("%s: got %+v, want %+v", script, got, want)
		}
	}
}

// A broker that drops a record after its first delivery must not hide behind the lost answers of a whole run.
func TestSharesCountSuspectRecords(t *testing.T) {
	for script, want := range map[string]int{"A:get": 1, "A:get A:release": 1, "A:get2": 0, "A:get A:accept?": 0, "A:get retention": 0} {
		h := playQueue(script + " B:poll? C:poll? drained")
		h.Events[0].Note.DeliveryLimit = 3
		if got := checker.Check(h, nil, checker.Options{}).Shares[0]; got.Unjudged != 1 || got.Suspect != want {
			t.Errorf("%s: got %#v, want %d suspect", script, got, want)
		}
	}
}

func TestShareHistoryInBothFormats(t *testing.T) {
	h := playQueue("A:poll A:get A:renew A:release? B:poll? X:reset C:get2 C:accept drained")
	var lines, edn bytes.Buffer
	if h.Write(&lines) != nil || h.WriteEDN(&edn) != nil {
		t.Fatal("the history cannot be written")
	}
	for _, text := range []string{lines.String(), edn.String()} {
		if got, err := histories.Read(strings.NewReader(text)); err != nil || !reflect.DeepEqual(got.Events, h.Events) {
			t.Errorf("this reads back differently (%v):\n%s", err, text)
		}
	}
}
