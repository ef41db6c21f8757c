package verify

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// editedRequests is a connection that changes any field of a request. The proxy below it changes responses.
type editedRequests struct {
	net.Conn
	edit edit
}

func (c editedRequests) Write(frame []byte) (int, error) {
	header := kbin.Reader{Src: frame[4:]}
	request := kmsg.RequestForKey(header.Int16())
	request.SetVersion(header.Int16())
	id := header.Int32()
	header.NullableString()
	if request.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	must(request.ReadFrom(header.Src))
	c.edit(request)
	_, err := c.Conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("edited")).AppendRequest(nil, request, id))
	return len(frame), err
}

// startEdited starts workloads on two partitions. The edits change both requests and responses.
func startEdited(t *testing.T, bootstrap []string, workloads []Workload, edits ...edit) *Run {
	all := func(m message) {
		for _, edit := range edits {
			edit(m)
		}
	}
	responses := proxy{on(func(r kmsg.Response) { all(r) })}
	config := Defaults()
	config.Bootstrap = bootstrap
	config.Partitions = 2
	config.Rate = 400
	config.Workloads = append([]Workload{Log}, workloads...)
	config.Options = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := responses.dial(ctx, network, address)
		return editedRequests{conn, all}, err
	})}
	r, err := Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(r.Close(false)) })
	return r
}

// awaitStanding waits until the history so far gives a promise a certain result.
func awaitStanding(t *testing.T, r *Run, promise string, enough func(checker.Standing) bool) {
	t.Helper()
	await(t, "occasions for "+promise, func() bool {
		time.Sleep(retryPause) // a check is not free
		var sofar histories.History
		r.locked(func(histories.Time) { sofar.Events = slices.Clone(r.history.Events) })
		return enough(standingOf(checker.Check(&sofar, nil, checker.Options{}), promise))
	})
}

func standingOf(report checker.Report, promise string) checker.Standing {
	named := func(p checker.PromiseReport) bool { return p.Name == promise }
	return report.Promises[slices.IndexFunc(report.Promises, named)].Standing
}

func isBroken(s checker.Standing) bool { return s.State == checker.Broken }

func finishWith(t *testing.T, r *Run, want checker.Verdict) *Result {
	t.Helper()
	result := r.Finish(t.Context())
	if report := result.Report; report.Verdict != want {
		t.Fatalf("the verdict is %s, want %s: %q %+v", report.Verdict, want, report.Reasons, report.Anomalies)
	}
	return result
}

func onSearch(change func(timestamp *int64)) edit {
	return on(func(q *kmsg.ListOffsetsRequest) { change(&q.Topics[0].Partitions[0].Timestamp) })
}

// onFound changes the answers to searches. Other answers have no timestamp.
func onFound(change func(*listed)) edit {
	return on(func(r *kmsg.ListOffsetsResponse) {
		if p := &r.Topics[0].Partitions[0]; p.Timestamp > 0 {
			change(p)
		}
	})
}

// cleanAway removes records of the compacted topic from each fetch.
func cleanAway(gone func(*kgo.Record) bool) edit {
	return onFetch(func(p *fetched) {
		var dropped []bool
		all := eachRecord(p.RecordBatches, func(r *kgo.Record) {
			dropped = append(dropped, strings.HasPrefix(string(r.Key), "key-") && gone(r))
		})
		p.RecordBatches = nil
		for i, one := range all {
			if !dropped[i] || i == len(all)-1 { // readers must get to the end
				p.RecordBatches = append(p.RecordBatches, one...)
			}
		}
	})
}

// assignAll gives both partitions to each member, even to one that should wait for them.
func assignAll() edit {
	var queue atomic.Pointer[[16]byte]
	return on(func(r *kmsg.ConsumerGroupHeartbeatResponse) {
		if r.Assignment != nil && len(r.Assignment.Topics) > 0 {
			queue.Store(&r.Assignment.Topics[0].TopicID)
		}
		if id := queue.Load(); id != nil && r.Assignment != nil {
			both := kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: *id, Partitions: []int32{0, 1}}
			r.Assignment.Topics = append(r.Assignment.Topics[:0], both)
		}
	})
}

func TestWorkloadsFindTheirBugs(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]struct {
		workload Workload
		breaks   string
		bug      edit
	}{
		"each member gets all partitions": {KIP848, Exclusive, assignAll()},
		"any member may commit": {KIP848, Fenced, on(func(r *kmsg.OffsetCommitResponse) {
			r.Topics[0].Partitions[0].ErrorCode = 0
		})},
		"a new owner gets no offsets": {KIP848, Committed, on(func(r *kmsg.OffsetFetchResponse) {
			for _, t := range r.Groups[0].Topics {
				t.Partitions[0].Offset = min(t.Partitions[0].Offset, 0)
			}
		})},
		"tombstones go at once": {Compaction, Compacted, cleanAway(func(r *kgo.Record) bool { return r.Value == nil })},
		"some keys go entirely": {Compaction, Compacted, cleanAway(func(r *kgo.Record) bool {
			return r.Value != nil && r.Key[len(r.Key)-1]%2 == 0
		})},
		"a search excludes its timestamp": {Times, Searchable, onSearch(func(timestamp *int64) {
			if *timestamp > 0 {
				*timestamp++
			}
		})},
		"the first record is the highest": {Times, Searchable, onSearch(func(timestamp *int64) {
			if *timestamp == highestTime {
				*timestamp = 0
			}
		})},
		"a search is off by one": {Times, Searchable, onFound(func(p *listed) { p.Offset = max(p.Offset-1, 0) })},
		"a search finds nothing": {Times, Searchable, onFound(func(p *listed) { p.Offset = -1 })},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startEdited(t, bootstrap, []Workload{c.workload}, c.bug)
			awaitStanding(t, r, c.breaks, isBroken)
		})
	}
}

func TestWorkloadsPassWithOccasions(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	r := startEdited(t, bootstrap, []Workload{KIP848, Compaction, Times})
	promises := []string{Committed, Exclusive, Fenced, Compacted, Searchable}
	for _, promise := range promises {
		awaitStanding(t, r, promise, func(s checker.Standing) bool { return s.Occasions > 0 })
	}
	result := finishWith(t, r, checker.Pass)
	for _, promise := range promises {
		if s := standingOf(result.Report, promise); s.State != checker.Kept {
			t.Errorf("%s is %s", promise, s.State)
		}
	}
	if err := r.Close(true); err != nil {
		t.Error(err)
	}
}

func TestCompactionIsUntestedWithoutACleaning(t *testing.T) {
	t.Parallel()
	neverCleans := on(func(q *kmsg.CreateTopicsRequest) { q.Topics[0].Configs = nil })
	r := startEdited(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap(), []Workload{Compaction}, neverCleans)
	await(t, "keys are written again", func() bool { return r.table.partitions[0].composed.Load() > 2*liveKeys })
	if s := standingOf(r.Finish(t.Context()).Report, Compacted); s.Occasions != 0 || s.State != checker.Untested {
		t.Errorf("got %+v", s)
	}
}

func TestHighestTimestampMustBeFoundSometimes(t *testing.T) {
	t.Parallel()
	neverFinds := onSearch(func(timestamp *int64) {
		if *timestamp == highestTime {
			*timestamp = time.Now().Add(time.Hour).UnixMilli()
		}
	})
	r := startEdited(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap(), []Workload{Times}, neverFinds)
	await(t, "enough searches", func() bool { return r.searches.missed.Load() >= mostMisses })
	finishWith(t, r, checker.Weak)
}

func TestWorkloadsAreLeftOutWithAReason(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]struct {
		workload Workload
		lack     edit
		want     string
	}{
		"no heartbeats": {KIP848, hide(kmsg.ConsumerGroupHeartbeat), "ConsumerGroupHeartbeat"},
		"protocol switched off": {KIP848, on(func(r *kmsg.ConsumerGroupHeartbeatResponse) {
			r.ErrorCode = kerr.UnsupportedVersion.Code
		}), "UNSUPPORTED_VERSION"},
		"no compaction": {Compaction, on(func(q *kmsg.CreateTopicsRequest) {
			for _, config := range q.Topics[0].Configs {
				*config.Value = strings.ReplaceAll(*config.Value, "compact", "unknown")
			}
		}), "INVALID_CONFIG"},
		"old ListOffsets": {Times, on(func(r *kmsg.ApiVersionsResponse) {
			for i, k := range r.ApiKeys {
				if k.ApiKey == kmsg.ListOffsets.Int16() {
					r.ApiKeys[i].MaxVersion = highestTimeVersion - 1
				}
			}
		}), "highest timestamp"},
		"no session": {Groups, allowSessions(time.Hour, time.Hour), "INVALID_SESSION_TIMEOUT"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startEdited(t, bootstrap, []Workload{c.workload}, c.lack)
			if len(r.leftOut) != 1 || !strings.Contains(r.leftOut[0], c.want) {
				t.Errorf("left out %q, want %q", r.leftOut, c.want)
			}
		})
	}
}

// allowSessions makes the broker refuse the joins with other session timeouts.
func allowSessions(least, most time.Duration) edit {
	return on(func(q *kmsg.JoinGroupRequest) {
		session := time.Duration(q.SessionTimeoutMillis) * time.Millisecond
		q.SessionTimeoutMillis = int32(sessionTimeout.Milliseconds())
		if session < least || session > most {
			q.SessionTimeoutMillis = 0
		}
	})
}

func TestMembersAdaptTheirSession(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for _, only := range []time.Duration{4 * time.Second, 10 * time.Second, 5 * time.Minute} {
		t.Run(only.String(), func(t *testing.T) {
			t.Parallel()
			r := startEdited(t, bootstrap, []Workload{Groups}, allowSessions(only, only))
			awaitCommit(t, r, r.name("group"))
		})
	}
}

func awaitCommit(t *testing.T, r *Run, group string) {
	t.Helper()
	await(t, group+" commits", func() (done bool) {
		r.locked(func(histories.Time) { done = hasCommitted(r.history, group) })
		return done
	})
}

// A group that has worked for a while is stuck in one partition when the load ends.
func TestGroupsAreDrained(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]struct {
		workloads []Workload
		role      string
		recovers  bool
	}{
		"classic":            {[]Workload{Groups}, "group", false},
		"KIP-848":            {[]Workload{KIP848}, heartbeatRole, false},
		"pipeline":           {[]Workload{Groups, Transactions}, "pipeline", false},
		"all late, but sure": {[]Workload{Groups, KIP848, Transactions}, "pipeline", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var stuck atomic.Bool
			withhold := onFetch(func(p *fetched) {
				if stuck.Load() && p.Partition == 1 && len(p.RecordBatches) > 0 {
					p.RecordBatches = nil
					time.Sleep(10 * time.Millisecond) // or else the clients spin
				}
			})
			r := startEdited(t, bootstrap, c.workloads, withhold)
			group := r.name(c.role)
			awaitCommit(t, r, group)
			stuck.Store(true)
			input := &r.queue.partitions[1].acknowledged
			before := input.Load()
			await(t, "a backlog", func() bool { return input.Load() > before+20 })
			if c.recovers {
				context.AfterFunc(r.load, func() { time.AfterFunc(time.Second, func() { stuck.Store(false) }) })
				finishWith(t, r, checker.Pass)
				return
			}
			// The final read gets all records, so only the drain can tell.
			context.AfterFunc(r.reading, func() { stuck.Store(false) })
			r.config.RecoveryTime = 3 * time.Second
			reasons := r.Finish(t.Context()).Report.Reasons
			isStuck := func(reason string) bool { return strings.Contains(reason, group+" did not reach the end") }
			if !slices.ContainsFunc(reasons, isStuck) {
				t.Errorf("the reasons are %q", reasons)
			}
		})
	}
}
