package verify

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// trial is a run of the workload Log, and of further ones, through a proxy.
type trial struct {
	proxy                   proxy
	workloads               []Workload
	plain, leaderAck, fault bool
	demands                 string
	// configure may change the run's settings.
	configure func(*Config)
	// want is the verdict, or the first anomaly and its promise.
	want string
	// allows is a promise that must have waived anomalies, and leftOut lists features.
	allows, leftOut string
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	const lost, doubled, corrupted = "lost-write breaks durable", "duplicate breaks unique", "corrupted-payload breaks intact"
	all := []Workload{Groups, Transactions}
	createdTwice := on(func(r *kmsg.CreateTopicsResponse) { r.Topics[0].ErrorCode = kerr.TopicAlreadyExists.Code })
	noCommits := on(func(r *kmsg.OffsetCommitResponse) { r.Topics[0].Partitions[0].ErrorCode = kerr.UnknownServerError.Code })
	unclean := on(func(r *kmsg.DescribeConfigsResponse) {
		r.Resources[0].Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	})
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]trial{
		"dropped":               {proxy: proxy{drop}, fault: true, want: lost},
		"doubled":               {proxy: proxy{forgetProducer, refuseAppended()}, want: doubled},
		"repeated in a fetch":   {proxy: proxy{repeat}, want: "int-nonmonotonic-poll breaks ordered"},
		"reversed in a fetch":   {proxy: proxy{reverse}, want: "int-nonmonotonic-poll breaks ordered"},
		"swapped":               {proxy: proxy{swap}, want: "swapped breaks ordered"},
		"changed":               {proxy: proxy{damage}, want: corrupted},
		"changed, CRC repaired": {proxy: proxy{rewrite}, want: corrupted},
		"noise at every offset": {proxy: proxy{garble}, want: corrupted},
		"aborted shown":         {proxy: proxy{showAborted}, workloads: []Workload{Transactions}, want: "G1a breaks atomic"},
		"committed, repeated":   {proxy: proxy{repeatTransactional}, workloads: []Workload{Transactions}, want: "int-nonmonotonic-poll breaks ordered"},
		"accepts forgotten":     {proxy: proxy{redeliver()}, workloads: []Workload{Shares}, fault: true, want: "redelivered breaks queued"},
		"job skipped":           {proxy: proxy{skipJob}, workloads: []Workload{Shares}, want: "unsettled breaks queued"},
		"miscounted":            {proxy: proxy{miscount}, workloads: []Workload{Shares}, want: "over-delivered breaks counted"},
		"miscounted in a fault": {proxy: proxy{miscount}, workloads: []Workload{Shares}, fault: true, want: "pass", allows: Counted},
		"absurd end":            {proxy: proxy{endAt(math.MaxInt64)}, want: "future-end breaks ordered"},

		"retry":                    {proxy: proxy{refuseAppended()}, want: "pass"},
		"plain retry":              {proxy: proxy{refuseAppended()}, plain: true, want: "pass", allows: Unique},
		"plain retry, demanded":    {proxy: proxy{refuseAppended()}, plain: true, demands: Unique, want: doubled},
		"plain loss":               {proxy: proxy{drop}, plain: true, fault: true, want: lost},
		"acks=1 loss":              {proxy: proxy{drop}, leaderAck: true, fault: true, want: "pass", allows: Durable},
		"acks=1 loss, no fault":    {proxy: proxy{drop}, leaderAck: true, want: lost},
		"acks=1 loss, demanded":    {proxy: proxy{drop}, leaderAck: true, fault: true, demands: Durable, want: lost},
		"acks=1 loss in the queue": {proxy: proxy{drop}, leaderAck: true, fault: true, workloads: []Workload{Groups}, want: lost, allows: Durable},
		"unclean loss":             {proxy: proxy{unclean, drop}, fault: true, want: "pass", allows: Durable},
		"unclean loss, no fault":   {proxy: proxy{unclean, drop}, want: lost},
		"unclean change":           {proxy: proxy{unclean, rewrite}, fault: true, want: corrupted},
		"old watermark":            {proxy: proxy{oldWatermark}, want: "pass", allows: Linearizable},
		"old watermark, demanded":  {proxy: proxy{oldWatermark}, demands: Linearizable, want: "uncommitted-read breaks linearizable"},
		"old watermark, aborted":   {proxy: proxy{oldWatermark, showAborted}, workloads: []Workload{Transactions}, want: "G1a breaks atomic"},
		"old end":                  {proxy: proxy{endAt(0)}, want: "end-offset-regress breaks linearizable"},
		"old end, demanded":        {proxy: proxy{endAt(0)}, demands: Linearizable, want: "end-offset-regress breaks linearizable"},

		"topic created by a retry": {proxy: proxy{createdTwice}, want: "pass"},
		"all commits refused":      {proxy: proxy{noCommits}, workloads: []Workload{Groups}, want: "weak"},
		"no share groups":          {proxy: proxy{hide(kmsg.ShareFetch)}, workloads: []Workload{Shares}, want: "pass", leftOut: "shares"},
		"no groups":                {proxy: proxy{hide(kmsg.JoinGroup)}, workloads: all, want: "pass", leftOut: "groups"},
		"no producer ids":          {proxy: proxy{hide(kmsg.InitProducerID)}, workloads: all, want: "pass", leftOut: "idempotence transactions"},
		"no EndTxn, demanded":      {proxy: proxy{hide(kmsg.EndTxn)}, workloads: all, demands: Atomic, want: "weak", leftOut: "transactions"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.finish(t, c.start(t, bootstrap))
		})
	}
}

func TestCleanRunKeepsItsRateAndRemovesOnlyItsOwn(t *testing.T) {
	t.Parallel()
	const other = "reprise-verify-other"
	bootstrap := embed.Run(t, embed.Config{Topics: map[string]int32{other: 1}}).Bootstrap()
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(bootstrap...))
	must(err)
	defer admin.Close()
	must(admin.CommitAllOffsets(t.Context(), other, kadm.OffsetsList{{Topic: other}}.Offsets()))

	c := trial{workloads: []Workload{Groups, Transactions, Shares}, demands: Linearizable, want: "pass"}
	r := c.start(t, bootstrap)
	c.finish(t, r)
	if sent, took := r.values.Load(), time.Since(r.begun); float64(sent) > float64(r.config.Rate)*(took.Seconds()+0.5) {
		t.Errorf("%d records in %v exceed the rate", sent, took)
	}
	must(r.Close(true))
	await(t, "the group's configs are gone", func() bool {
		k, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...))
		must(err)
		defer k.Close()
		later := Run{cluster: &cluster{client: k}}
		return later.readNumber(t.Context(), kmsg.ConfigResourceTypeGroupConfig, r.shareGroup, lockConfig) == 30_000
	})
	await(t, "only the other topic and group are left", func() bool {
		topics, _ := admin.ListTopics(t.Context()) // an error gives none
		groups, err := admin.ListGroups(t.Context())
		return err == nil && slices.Equal(append(topics.Names(), groups.Groups()...), []string{other, other})
	})
}

func (c *trial) start(t *testing.T, bootstrap []string) *Run {
	config := Defaults()
	config.Bootstrap, config.Options, config.Partitions, config.Rate = bootstrap, []kgo.Opt{kgo.Dialer(c.proxy.dial)}, 1, 400
	config.Workloads, config.Demands = append([]Workload{Log}, c.workloads...), strings.Fields(c.demands)
	config.NoIdempotence, config.LeaderAck = c.plain, c.leaderAck
	if c.want == "weak" { // a group that is stuck gets this long
		config.RecoveryTime = 5 * time.Second
	}
	if c.configure != nil {
		c.configure(&config)
	}
	r, err := Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(r.Close(false)) })
	if c.fault {
		r.Note(histories.Note{Op: histories.Fault, Name: "kill", Target: "node 1"})
	}
	c.awaitWork(t, r)
	return r
}

// awaitWork waits until each workload has done all that it can do. In a weak run, an attempt is enough.
func (c *trial) awaitWork(t *testing.T, r *Run) {
	succeeds := func(what string, matches func(histories.Operation) bool) (found histories.Operation) {
		await(t, what, func() (ok bool) {
			r.locked(func(histories.Time) {
				all, err := r.history.Operations()
				must(err)
				ok = slices.ContainsFunc(all, func(o histories.Operation) bool {
					found = o
					return (o.Outcome == histories.Ok || c.want == "weak" && o.Call.Op == histories.Commit) && matches(o)
				})
			})
			return ok
		})
		return found
	}
	for _, p := range r.partitions() {
		write := succeeds("writes", func(o histories.Operation) bool {
			return o.Call.Op == histories.Produce && o.Call.Topic == p.name && o.Answer.Offset > victim
		})
		succeeds("the end is read", func(o histories.Operation) bool {
			return o.Call.Op == histories.ListOffsets && o.Invoked > write.Completed
		})
	}
	// The final read then repeats some records, which shows those that change between two reads.
	succeeds("reads", func(o histories.Operation) bool {
		return o.Call.Op == histories.Fetch && o.Call.Topic == r.log.name && len(o.Answer.Records) > 0
	})
	for _, group := range r.groups {
		succeeds(group+" commits", func(o histories.Operation) bool { return o.Call.Op == histories.Commit && o.Call.Group == group })
	}
	if r.runs(Transactions) {
		succeeds("a commit", func(o histories.Operation) bool { return o.Call.Commit })
		succeeds("an abort", func(o histories.Operation) bool { return o.Call.Op == histories.EndTxn && !o.Call.Commit })
	}
}

func (c *trial) finish(t *testing.T, r *Run) {
	result := r.Finish(t.Context())
	report, got := result.Report, string(result.Report.Verdict)
	if report.Verdict == checker.Fail {
		got = fmt.Sprint(report.Anomalies[0].Name, " breaks ", PromiseOf(&report.Anomalies[0]).Name)
	}
	if got != c.want || got != "weak" && len(report.Reasons) > 0 {
		t.Errorf("got %q, want %q: %q %+v", got, c.want, report.Reasons, report.Anomalies)
	}
	if c.allows != "" && !slices.ContainsFunc(result.Promises, func(j Judgement) bool { return j.Name == c.allows && j.Allowed > 0 && j.Waived != "" }) {
		t.Errorf("nothing is waived for %s: %+v", c.allows, result.Promises)
	}
	if !slices.EqualFunc(result.LeftOut, strings.Fields(c.leftOut), strings.HasPrefix) {
		t.Errorf("left out %q, want %q", result.LeftOut, c.leftOut)
	}
	var file bytes.Buffer
	must(result.History.Write(&file))
	saved, err := histories.Read(&file)
	must(err)
	if again := checker.Check(saved, nil, checker.Options{}); len(again.Anomalies) != len(report.Anomalies) {
		t.Errorf("the saved history has other anomalies: %+v", again.Anomalies)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for begun := time.Now(); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatalf("still waiting: %s", what)
		}
	}
}
