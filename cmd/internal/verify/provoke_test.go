package verify

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

const (
	sentAgain, outOfOrder, lateRequests = "batches sent again", "batches sent out of order", "late requests"
	replaced, expired                   = "requests of replaced producers", "requests of expired producers"
	formerMembers, afterAbort           = "commits of former members", "commits after an abort"
)

// Each faulty broker behaves well towards ordinary clients, so only a provocation can show its fault.
func TestProvocations(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	both, writers := []Workload{Groups, Transactions}, []Workload{Transactions}
	for name, c := range map[string]struct {
		proxy     proxy
		workloads []Workload
		// The run lasts until it has had each of these occasions as often as it is listed.
		until []string
		// want is one of the anomalies, or "" if there must be none.
		want checker.Name
	}{
		"correct":               {workloads: both, until: []string{sentAgain, outOfOrder, lateRequests, replaced, expired, formerMembers, afterAbort}},
		"correct in version 1":  {proxy: proxy{version1}, workloads: both, until: []string{replaced, expired, formerMembers, afterAbort}},
		"ignores sequences":     {proxy: proxy{forgetProducer}, until: []string{sentAgain}, want: checker.Duplicate},
		"takes a gap":           {proxy: proxy{forgetProducer}, until: []string{outOfOrder}, want: checker.BrokenSequence},
		"misplaces a retry":     {proxy: proxy{misplaceRetries()}, until: slices.Repeat([]string{sentAgain}, 8), want: checker.Moved},
		"zombies write":         {proxy: proxy{forgiveProduce}, workloads: writers, until: []string{replaced}, want: checker.Unfenced},
		"zombies commit":        {proxy: proxy{forgiveEnd}, workloads: writers, until: thrice(replaced), want: checker.Unfenced},
		"former members commit": {proxy: proxy{forgiveCommit}, workloads: []Workload{Groups}, until: []string{formerMembers}, want: checker.ZombieCommit},
		"former members stage":  {proxy: proxy{forgiveStaging}, workloads: both, until: thrice(formerMembers), want: checker.ZombieCommit},
		"takes a late end":      {proxy: proxy{renewEnds()}, workloads: writers, until: thrice(lateRequests), want: checker.G1a},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startProvoking(t, bootstrap, c.proxy, c.workloads, false)
			awaitOccasions(t, r, c.until)
			result := r.Finish(t.Context())
			anomalies := result.Report.Anomalies
			found := slices.ContainsFunc(anomalies, func(a checker.Anomaly) bool { return a.Name == c.want })
			if c.want == "" && len(anomalies) > 0 || c.want != "" && !found {
				t.Errorf("want %q, got %+v", c.want, anomalies)
			}
			if blamed := strings.Contains(result.Cause, "KAFKA-17754"); blamed != (c.want == checker.G1a) {
				t.Errorf("the cause is %q", result.Cause)
			}
		})
	}
}

func TestLateRequestsNeedVersion2OrTheFlag(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for _, risk := range []bool{false, true} {
		r := startProvoking(t, bootstrap, proxy{version1}, []Workload{Transactions}, risk)
		until := []string{replaced, afterAbort}
		if risk {
			until = append(until, lateRequests)
		}
		awaitOccasions(t, r, until)
		late := occasions(r)[lateRequests]
		result := r.Finish(t.Context())
		if told := strings.Contains(strings.Join(result.LeftOut, ""), "--risk-hanging"); told == risk || !risk && late > 0 {
			t.Errorf("with the flag %v: %d late requests; left out %q", risk, late, result.LeftOut)
		}
		if len(result.Report.Anomalies) > 0 {
			t.Errorf("with the flag %v: %+v", risk, result.Report.Anomalies)
		}
	}
}

func TestProvocationsOutlastAShortLoad(t *testing.T) {
	t.Parallel()
	r := startProvoking(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap(), nil, []Workload{Transactions}, false)
	for _, j := range r.Finish(t.Context()).Promises {
		if (j.Name == Unique || j.Name == Fenced) && j.Occasions == 0 {
			t.Errorf("%s had no occasion", j.Name)
		}
	}
}

func TestSeedChoosesTheProvocations(t *testing.T) {
	t.Parallel()
	deck := []int{0, 1, 2, 3, 4}
	play := func(seed uint64) (cards []int, draws []uint64) {
		r := &Run{Recording: NewRecording(), config: Defaults()}
		r.config.Seed = seed
		var stop context.CancelFunc
		r.provoking, stop = context.WithCancel(t.Context())
		defer stop()
		provoke(r, "client", deck, func(card int, random *rand.Rand) {
			cards, draws = append(cards, card), append(draws, random.Uint64())
			if len(cards) == len(deck) {
				stop()
			}
		})
		return cards, draws
	}
	cards, draws := play(1)
	if cards[0] != deck[0] || !slices.Equal(slices.Sorted(slices.Values(cards)), deck) {
		t.Errorf("the first pass is %v", cards)
	}
	if same, sameDraws := play(1); !slices.Equal(cards, same) || !slices.Equal(draws, sameDraws) {
		t.Errorf("one seed gives %v and %v", cards, same)
	}
	if other, _ := play(2); slices.Equal(cards, other) {
		t.Errorf("two seeds give %v", cards)
	}
}

func startProvoking(t *testing.T, bootstrap []string, through proxy, workloads []Workload, risk bool) *Run {
	config := Defaults()
	config.Bootstrap, config.Options = bootstrap, []kgo.Opt{kgo.Dialer(through.dial)}
	config.Partitions, config.Rate, config.RiskHanging = 2, 400, risk
	config.Workloads = append([]Workload{Log}, workloads...)
	r, err := Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(r.Close(false)) })
	return r
}

func thrice(occasion string) []string { return slices.Repeat([]string{occasion}, 3) }

func awaitOccasions(t *testing.T, r *Run, wanted []string) {
	await(t, strings.Join(wanted, ", "), func() bool {
		had := occasions(r)
		return !slices.ContainsFunc(wanted, func(what string) bool {
			had[what]--
			return had[what] < 0
		})
	})
}

func occasions(r *Run) map[string]int {
	counts := map[string]int{}
	r.locked(func(histories.Time) {
		for _, e := range r.history.Notes() {
			if e.Op == histories.Occasion {
				counts[e.Note.Target]++
			}
		}
	})
	return counts
}

func forgive(code *int16) {
	if _, isFence := fenceOf(kerr.ErrorForCode(*code)); isFence {
		*code = 0
	}
}

var (
	version1       = on(func(r *kmsg.ApiVersionsResponse) { r.FinalizedFeatures = nil })
	forgiveProduce = on(func(r *kmsg.ProduceResponse) { forgive(&r.Topics[0].Partitions[0].ErrorCode) })
	forgiveEnd     = on(func(r *kmsg.EndTxnResponse) { forgive(&r.ErrorCode) })
	forgiveCommit  = on(func(r *kmsg.OffsetCommitResponse) { forgive(&r.Topics[0].Partitions[0].ErrorCode) })
	forgiveStaging = on(func(r *kmsg.TxnOffsetCommitResponse) { forgive(&r.Topics[0].Partitions[0].ErrorCode) })
)

// misplaceRetries stores a batch once, but answers its retry with an offset of another batch.
func misplaceRetries() edit {
	var told sync.Map
	return on(func(r *kmsg.ProduceResponse) {
		p := &r.Topics[0].Partitions[0]
		if _, again := told.LoadOrStore([2]int64{int64(p.Partition), p.BaseOffset}, true); again && p.ErrorCode == 0 {
			p.BaseOffset += 3 // beyond the batch, which has up to three records
		}
	})
}

// renewEnds gives each EndTxn the epoch of its producer's last batch.
func renewEnds() edit {
	var epochs sync.Map
	return func(m message) {
		switch q := m.(type) {
		case *kmsg.ProduceRequest:
			data := q.Topics[0].Partitions[0].Records
			var b kmsg.RecordBatch
			if batch.TransactorOf(data) != 0 && b.ReadFrom(data) == nil {
				epochs.Store(b.ProducerID, b.ProducerEpoch)
			}
		case *kmsg.EndTxnRequest:
			if epoch, known := epochs.Load(q.ProducerID); known && strings.HasSuffix(q.TransactionalID, laggardRole) {
				q.ProducerEpoch = max(q.ProducerEpoch, epoch.(int16))
			}
		}
	}
}
