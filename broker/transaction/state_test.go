package transaction

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// leader plays the coordinator: it supplies producer ids, and delivers all markers at once.
type leader struct {
	*State
	epochs api.Epoch
	lastID api.ProducerID
}

// submit applies a command, and describes the answer and the decision.
func (l *leader) submit(c Command) string {
	t, _ := l.Get(c.Name)
	c.Epochs, c.Delivered, c.Timeout = l.epochs, t.Number, 1000
	r, decided := l.Apply(ReadCommand(codec.NewReader(c.Append(nil))), 0)
	text := r.GetError().GetCode().String()
	switch init, end := r.GetInitTransactor(), r.GetEndTransaction(); {
	case r.GetError().GetCode() == NeedsProducer:
		l.lastID++
		c.Spare = l.lastID
		return l.submit(c)
	case init != nil || end != nil:
		text = fmt.Sprintf("%d/%d", init.GetProducerId()+end.GetProducerId(), init.GetEpoch()+end.GetEpoch())
	case r.GetEnlist() != nil:
		text = fmt.Sprint("#", r.GetEnlist().GetNumber())
	}
	if decided != nil {
		text += fmt.Sprintf(" %v %d/%d", decided.Phase, decided.Marker.ID, decided.Marker.Epoch)
	}
	return text
}

func restored(t *testing.T, s *State) *State {
	t.Helper()
	saved := s.Append(nil)
	again, ok := Read(codec.NewReader(saved))
	if !ok || statediff.Compare(s, again) != nil {
		t.Fatalf("the state %x is not restored: %v", saved, statediff.Compare(s, again))
	}
	return again
}

// In a story, a line has a request, its answer, and any decision with the producer of its markers.
// The argument is the sender, but a token for take and a number for interrupt. An id has four epochs.
var stories = []struct{ name, lines string }{
	{"version 2", `
		add 1/0: UNKNOWN_TRANSACTIONAL_ID
		take 7: 1/0
		add 2/0: UNKNOWN_TRANSACTIONAL_ID
		commit 1/0: INVALID_TRANSACTION_STATE
		add 1/0: #1
		commit 1/0: 1/1 PrepareCommit 1/1
		interrupt 1: INVALID_TRANSACTION_STATE
		add 1/0: PRODUCER_FENCED
		add 1/1: #2
		commit 1/0: 1/1
		abort 1/0: INVALID_TRANSACTION_STATE
		interrupt 1: INVALID_TRANSACTION_STATE
		renew 1/0: 1/1
		take 7: 1/1
		abort 1/1: 1/2 PrepareAbort 1/2
		abort 1/2: 1/3
		add 1/3: #3
		commit 1/3: 2/0 PrepareCommit 1/4
		commit 1/3: 2/0
		add 1/3: PRODUCER_FENCED`},
	{"version 1", `
		take 0: 1/0
		abort1 1/0: INVALID_TRANSACTION_STATE
		add 1/0: #1
		commit1 1/0: 1/0 PrepareCommit 1/0
		commit1 1/0: 1/0
		abort1 1/0: INVALID_TRANSACTION_STATE
		add 1/0: #2
		interrupt 2: OK PrepareAbort 1/1
		abort1 1/0: TRANSACTION_ABORTED
		renew 1/0: 1/2
		renew 1/0: 1/2`},
	{"takeover", `
		take 7: 1/0
		add 1/0: #1
		take 8: 1/1 PrepareAbort 1/1
		commit 1/0: PRODUCER_FENCED
		abort 1/0: PRODUCER_FENCED
		renew 1/0: PRODUCER_FENCED`},
	{"timeout", `
		take 7: 1/0
		add 1/0: #1
		interrupt 1: OK PrepareAbort 1/1
		interrupt 1: OK
		add 1/0: TRANSACTION_ABORTED
		add 1/1: PRODUCER_FENCED
		commit 1/0: TRANSACTION_ABORTED
		abort 1/0: 1/2
		add 1/2: #2
		interrupt 2: OK PrepareAbort 1/3
		take 8: 2/0
		renew 1/2: PRODUCER_FENCED`},
}

func parse(request string) Command {
	var verb string
	var p Producer
	_, _ = fmt.Sscanf(request, "%s %d/%d", &verb, &p.ID, &p.Epoch) // the epoch may be missing
	switch verb {
	case "take":
		return Command{Name: "a", Action: Init, Token: uint64(p.ID)}
	case "renew":
		return Command{Name: "a", Action: Init, Sender: p}
	case "add":
		return Command{Name: "a", Action: Add, Sender: p, Participants: []api.GroupID{5, 3, 5}}
	case "interrupt":
		return Command{Name: "a", Action: Interrupt, Number: api.TransactionNumber(p.ID)}
	}
	return Command{Name: "a", Action: End, Sender: p, Commit: strings.HasPrefix(verb, "commit"), Version1: strings.HasSuffix(verb, "1")}
}

func (l *leader) play(t *testing.T, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if got := l.submit(parse(request)); got != want {
			t.Fatalf("%s: %s, want %s", request, got, want)
		}
		l.State = restored(t, l.State)
	}
}

func TestStories(t *testing.T) {
	for _, story := range stories {
		t.Run(story.name, func(t *testing.T) { (&leader{State: New(), epochs: 4}).play(t, story.lines) })
	}
}

func TestTimeoutAtTheHighestEpoch(t *testing.T) {
	l := &leader{State: New(), epochs: math.MaxInt16}
	for range math.MaxInt16 {
		l.submit(parse("take 0"))
	}
	l.play(t, "add 1/32766: #1\n interrupt 1: OK PrepareAbort 1/32767\n renew 1/32766: 2/0")
}

// No marker would end a write to a partition or group that the transaction has not added.
func TestOnlyParticipantsAreVerified(t *testing.T) {
	l := &leader{State: New(), epochs: 4}
	expect := func(participant api.GroupID, want api.Code) {
		t.Helper()
		if got := l.Verify("a", Producer{ID: 1}, participant).GetError().GetCode(); got != want {
			t.Errorf("participant %d: %v, want %v", participant, got, want)
		}
	}
	l.play(t, "take 0: 1/0")
	expect(3, api.Code_INVALID_TRANSACTION_STATE)
	l.play(t, "add 1/0: #1")
	expect(3, api.Code_OK)
	expect(4, api.Code_INVALID_TRANSACTION_STATE)
	expect(5, api.Code_OK)
	l.play(t, "commit1 1/0: 1/0 PrepareCommit 1/0")
	expect(3, api.Code_INVALID_TRANSACTION_STATE)
}

func TestNothingPassesMissingMarkers(t *testing.T) {
	l := &leader{State: New(), epochs: 4}
	l.play(t, "take 0: 1/0\n add 1/0: #1\n commit 1/0: 1/1 PrepareCommit 1/1")
	for _, request := range []string{"take 0", "add 1/1", "commit 1/0", "interrupt 1"} {
		c := parse(request)
		c.Epochs, c.Timeout = 4, 1000
		if r, _ := l.Apply(&c, 0); r.GetError().GetCode() != Busy {
			t.Errorf("%s: %v", request, r)
		}
	}
}

func TestOnlyIdleIDsAreForgotten(t *testing.T) {
	l := &leader{State: New(), epochs: 4}
	l.play(t, "take 0: 1/0\n add 1/0: #1")
	for i := range MaxIDs {
		l.submit(Command{Action: Init, Name: fmt.Sprint(i)})
	}
	l.submit(Command{Action: Advance, Name: "a", Clock: Retention - 1})
	if _, kept := l.Get("0"); kept || len(l.ids) != MaxIDs {
		t.Errorf("%d ids, with the longest idle one: %v", len(l.ids), kept)
	}
	l.submit(Command{Action: Advance, Name: "a", Clock: Retention})
	if all := l.All(); len(all) != 1 || all[0].Phase != Ongoing {
		t.Errorf("%d ids are left, want only the one with a transaction", len(all))
	}
}

func TestLimitsOfTransactions(t *testing.T) {
	for _, c := range []struct{ participants, fit int }{{1, MaxOpen}, {MaxParticipants, MaxEnlisted / MaxParticipants}, {MaxParticipants + 1, 0}} {
		l, groups := &leader{State: New(), epochs: 4}, make([]api.GroupID, c.participants)
		for i := range groups {
			groups[i] = api.GroupID(i + 1)
		}
		for i := range c.fit + 1 {
			l.submit(Command{Action: Init, Name: fmt.Sprint(i)})
			got := l.submit(Command{Action: Add, Name: fmt.Sprint(i), Sender: Producer{ID: l.lastID}, Participants: groups})
			if (got == "TRANSACTIONS_FULL") != (i == c.fit) {
				t.Fatalf("transaction %d with %d participants: %s", i+1, c.participants, got)
			}
		}
	}
}

func TestReadRefusesWhatCannotBe(t *testing.T) {
	for name, spoil := range map[string]func(*transactor){
		"no name":                    func(x *transactor) { x.Name = "" },
		"unknown phase":              func(x *transactor) { x.Phase, x.Participants = CompleteAbort+1, nil },
		"no producer":                func(x *transactor) { x.Holder.ID = 0 },
		"no epoch left for a marker": func(x *transactor) { x.Holder.Epoch = math.MaxInt16 },
		"open without participants":  func(x *transactor) { x.Participants = nil },
		"number not given out":       func(x *transactor) { x.Number++ },
	} {
		l := &leader{State: New(), epochs: 4}
		l.play(t, "take 0: 1/0\n add 1/0: #1")
		spoil(l.ids["a"])
		if _, ok := Read(codec.NewReader(l.Append(nil))); ok {
			t.Errorf("%s: accepted", name)
		}
	}
}

// Any command turns any accepted state into one that can be saved and restored.
func FuzzApply(f *testing.F) {
	for _, story := range stories {
		l := &leader{State: New(), epochs: 4}
		for line := range strings.Lines(strings.TrimSpace(story.lines)) {
			c := parse(strings.TrimSpace(line))
			c.Epochs, c.Timeout = 4, 1000
			f.Add(l.Append(nil), c.Append(nil))
			l.submit(c)
		}
	}
	f.Fuzz(func(t *testing.T, saved, command []byte) {
		if s, ok := Read(codec.NewReader(saved)); ok {
			s.Apply(ReadCommand(codec.NewReader(command)), 0)
			restored(t, s)
		}
	})
}
