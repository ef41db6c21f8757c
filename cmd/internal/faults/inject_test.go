package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/verify"
	"github.com/reprise-mq/reprise/histories"
)

var _ Cluster = (*verify.Run)(nil)

type fakeCluster struct {
	*verify.Recording
	wholeAt time.Time
}

func (fakeCluster) Brokers() []verify.Broker             { return []verify.Broker{{ID: 1}, {ID: 2}, {ID: 3}} }
func (fakeCluster) Leaders() []int32                     { return []int32{-1, 2} }
func (fakeCluster) Coordinators(context.Context) []int32 { return []int32{3} }
func (c fakeCluster) IsWhole() bool                      { return !time.Now().Before(c.wholeAt) }

func succeed(ctx context.Context, _ Target) error { return ctx.Err() }
func fail(context.Context, Target) error          { return errors.New("no") }

// inject runs a plan for 55 s of fake time, on a cluster that is whole after 20 s. It returns history, outcome and messages.
func inject(t *testing.T, p Plan, seed uint64) (text string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 55*time.Second)
		defer cancel()
		var said []string
		c := fakeCluster{verify.NewRecording(), time.Now().Add(20 * time.Second)}
		outcome := p.Inject(ctx, c, seed, func(line string) { said = append(said, line) })
		for i, e := range c.End().Events {
			if e.Index != histories.Index(i) {
				t.Errorf("event %d has the index %d", i, e.Index)
			}
			text += fmt.Sprintf("%v %v %s%s, ", time.Duration(e.Time), e.Note.Phase, e.Note.Name, strings.TrimPrefix(e.Note.Target, "node "))
		}
		text += fmt.Sprintf("missed %v, %v, said %s", outcome.Missed, outcome.Err, strings.Join(said, "; "))
	})
	return text
}

func match(t *testing.T, got, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		t.Errorf("got  %s\nwant %s", got, pattern)
	}
}

func TestSchedule(t *testing.T) {
	slow := func(ctx context.Context, _ Target) error { time.Sleep(40 * time.Second); return ctx.Err() }
	for want, p := range map[string]Plan{
		`^21s begin a2, 51s end a2, 52s begin a2, 55s end a2, .*has waited 15s`: {Faults: []Fault{{Aim: Leader}}, Overlap: 2, Pause: Span{time.Second, time.Second}},
		`^10s begin a3, 40s end a3, 50s begin a3`:                               {Faults: []Fault{{Aim: Coordinator}}, NoWait: true},
		`^(30s begin a[13], ){2}(55s end a[13], ){2}missed`:                     {Faults: []Fault{{Aim: Followers}}},
		`^(30s begin a., ){3}55s end`:                                           {Faults: []Fault{{Count: 5}}},
		`^30s begin .., 40s begin .., 55s end`:                                  {Faults: []Fault{{Nodes: []int32{1}}, {Aim: Leader}, {Aim: Coordinator}}, Overlap: 2},
		`^30s begin a., 1m10s end a., missed \[\], <nil>`:                       {Faults: []Fault{{Do: slow}}},
		`^missed \[a\].*no broker has`:                                          {Faults: []Fault{{Nodes: []int32{7}}}},
		`^(\w+ \w+ b., )+missed \[a\], <nil>.*failed: no; undone: a`:            {Faults: []Fault{{Do: fail}, {}}, NoWait: true},
		`^10s begin a., missed \[\], a .* is not undone after 3 tries: no`:      {Faults: []Fault{{Undo: fail}}, NoWait: true},
	} {
		p.Pause = cmp.Or(p.Pause, Span{10 * time.Second, 10 * time.Second})
		for i := range p.Faults {
			f := &p.Faults[i]
			f.Name, f.Length = "abc"[i:i+1], Span{30 * time.Second, 30 * time.Second}
			if f.Do == nil {
				f.Do = succeed
			}
			if f.Undo == nil {
				f.Undo = succeed
			}
		}
		for seed := range uint64(5) {
			match(t, inject(t, p, seed), want)
		}
	}
}

func TestSeedDecidesAndKindsTakeTurns(t *testing.T) {
	p := Plan{NoWait: true}
	for _, name := range strings.Fields("a b c d e") {
		p.Faults = append(p.Faults, Fault{Name: name, Do: succeed, Undo: succeed})
	}
	for seed := range uint64(20) {
		got := inject(t, p, seed)
		if match(t, got, `missed \[\]`); got != inject(t, p, seed) || got == inject(t, p, seed+1) {
			t.Errorf("seed %d does not decide the run: %s", seed, got)
		}
	}
}

func TestRoundsBeginWithAnOpener(t *testing.T) {
	p := Plan{Faults: []Fault{{Name: "a"}, {Name: "b", Opens: true}, {Name: "c"}, {Name: "d", Opens: true}}}
	openers := map[string]bool{}
	var round []string
	turns := 0
	for turn := range p.turns(1) {
		round = append(round, turn.Name)
		if len(round) == len(p.Faults) {
			openers[round[0]] = true
			slices.Sort(round)
			match(t, strings.Join(round, ""), "^abcd$")
			round = nil
		}
		turns++
		if turns == 200 {
			break
		}
	}
	match(t, fmt.Sprint(openers), `^map\[b:true d:true\]$`)
}

func TestTally(t *testing.T) {
	o := Outcome{Struck: []Strike{{Name: "power"}, {Name: "kill"}, {Name: "power"}}}
	match(t, o.Tally(), "^power 2, kill 1$")
}
