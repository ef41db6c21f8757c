package verify

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/checker"
)

// hangingUp is a connection to a broker that hangs up on some requests.
type hangingUp struct {
	net.Conn
	on func(key kmsg.Key, version int16) bool
}

func (c hangingUp) Write(frame []byte) (int, error) {
	if c.on(kmsg.Key(binary.BigEndian.Uint16(frame[4:])), int16(binary.BigEndian.Uint16(frame[6:]))) {
		return len(frame), c.Conn.(*net.TCPConn).CloseWrite()
	}
	return c.Conn.Write(frame)
}

func hangUpOn(when func(kmsg.Key, int16) bool) func(*Config) {
	return func(c *Config) {
		c.Options = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return hangingUp{conn, when}, err
		})}
	}
}

func hangUpAbove(request kmsg.Key, newest int16) func(*Config) {
	return hangUpOn(func(key kmsg.Key, version int16) bool { return key == request && version > newest })
}

func TestYoungBrokers(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	once := hangUpOn(func(kmsg.Key, int16) bool { return requests.Add(1) == 1 })
	omitIdle := on(func(r *kmsg.FetchResponse) {
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions[0].RecordBatches) == 0 {
			r.Topics = nil
		}
	})
	noIDs := on(func(r *kmsg.MetadataResponse) {
		for i := range r.Topics {
			r.Topics[i].TopicID = [16]byte{}
		}
	})
	groups, all := []Workload{Groups}, []Workload{Groups, Transactions}
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]struct {
		trial
		says string
	}{
		"handshake 3":      {trial{configure: hangUpAbove(kmsg.ApiVersions, 3), leftOut: "the"}, "asks with version 3"},
		"handshake 0":      {trial{configure: hangUpAbove(kmsg.ApiVersions, 2), leftOut: "the"}, "asks with version 0"},
		"hangs up once":    {trial{configure: once}, ""},
		"join 5":           {trial{configure: hangUpAbove(kmsg.JoinGroup, 5), workloads: groups, leftOut: "the"}, "JoinGroup"},
		"omits partitions": {trial{proxy: proxy{omitIdle}}, ""},
		"no topic ids":     {trial{proxy: proxy{noIDs}}, ""},
		"no configs":       {trial{proxy: proxy{hide(kmsg.DescribeConfigs)}, leftOut: "the"}, "DescribeConfigs"},
		"no offsets":       {trial{proxy: proxy{hide(kmsg.OffsetCommit)}, workloads: groups, leftOut: "groups"}, "OffsetCommit"},
		"no coordinators": {
			trial{proxy: proxy{hide(kmsg.FindCoordinator)}, workloads: all, leftOut: "groups transactions"}, "FindCoordinator",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.want = "pass"
			r := c.start(t, bootstrap)
			c.finish(t, r)
			if !strings.Contains(strings.Join(r.leftOut, "\n"), c.says) {
				t.Errorf("left out %q, which does not say %q", r.leftOut, c.says)
			}
		})
	}
}

func newAdmin(t *testing.T, bootstrap []string) *kadm.Client {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(bootstrap...))
	must(err)
	t.Cleanup(admin.Close)
	return admin
}

// The second run meets the first one's records, whose values it uses again. The third has to notice a loss among them.
func TestExistingTopicsAreJudgedAndKept(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"a": 1, "b": 2, "c": 1}}).Bootstrap()
	named := func(c *Config) { c.Topics = []string{"a", "b", "c"} }
	for range 2 {
		c := trial{
			configure: named, workloads: []Workload{Groups, KIP848, Transactions, Shares, Compaction}, demands: Linearizable,
			want: "pass", leftOut: "shares compaction",
		}
		r := c.start(t, bootstrap)
		c.finish(t, r)
		must(r.Close(true))
	}
	admin := newAdmin(t, bootstrap)
	ends, err := admin.ListEndOffsets(t.Context(), "a", "b", "c")
	must(err)
	must(ends.Error())

	lose := onFetch(func(p *fetched) {
		var kept [][]byte
		var offsets []int64
		for i, one := range eachRecord(p.RecordBatches, func(r *kgo.Record) { offsets = append(offsets, r.Offset) }) {
			if offsets[i] != ends["a"][0].Offset {
				kept = append(kept, one)
			}
		}
		p.RecordBatches = slices.Concat(kept...)
	})
	c := trial{configure: named, proxy: proxy{lose}, want: "lost-write breaks durable"}
	c.finish(t, c.start(t, bootstrap))
}

func TestUnusableTopicsAreRefused(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	_, err := newAdmin(t, bootstrap).CreateTopic(t.Context(), 1, 1, map[string]*string{cleanupPolicy: new("compact")}, "table")
	must(err)
	for says, topics := range map[string][]string{
		"cleanup.policy=compact":   {"table"},
		"find the topic missing":   {"missing"},
		"named twice":              {"a", "a"},
		"an internal topic":        {"__consumer_offsets"},
		`"a b" is no topic's name`: {"a b"},
	} {
		config := Defaults()
		config.Bootstrap = bootstrap
		config.Workloads = []Workload{Log}
		config.Topics = topics
		if _, err := Start(t.Context(), config); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %q", topics, err, says)
		}
	}
}

func TestClusterThatCannotDelete(t *testing.T) {
	t.Parallel()
	c := trial{proxy: proxy{hide(kmsg.DeleteTopics)}, want: "pass"}
	r := c.start(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap())
	c.finish(t, r)
	if err := r.Close(true); err != nil || !r.Undeletable() {
		t.Errorf("Close returned %v, and Undeletable %v", err, r.Undeletable())
	}
}

// Deleted records are lost unless the topic's retention explains them. Then the run proves too little.
func TestDeletedRecords(t *testing.T) {
	t.Parallel()
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	admin := newAdmin(t, bootstrap)
	show := func(name, value string) proxy {
		return proxy{on(func(r *kmsg.DescribeConfigsResponse) {
			r.Resources[0].Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: name, Value: &value}}
		})}
	}
	for name, c := range map[string]struct {
		proxy proxy
		want  checker.Verdict
	}{
		"short time": {show(retentionTime, "1000"), checker.Weak},
		"few bytes":  {show(retentionBytes, "100"), checker.Weak},
		"an hour":    {show(retentionTime, "3600000"), checker.Fail},
		"many bytes": {show(retentionBytes, "1000000000000"), checker.Fail},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := (&trial{proxy: c.proxy}).start(t, bootstrap)
			deleted, err := admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: r.log.name, At: victim}}.Offsets())
			must(err)
			must(deleted.Error())
			report := r.Finish(t.Context()).Report
			if report.Verdict != c.want || !strings.Contains(strings.Join(report.Reasons, "\n"), "deleted records") {
				t.Errorf("got %s, want %s: %q %+v", report.Verdict, c.want, report.Reasons, report.Anomalies)
			}
		})
	}
}

func TestAllowedRetentionConfigsAreKept(t *testing.T) {
	t.Parallel()
	var asked atomic.Bool
	policy := proxy{
		on(func(q *kmsg.CreateTopicsRequest) {
			asked.Store(slices.ContainsFunc(q.Topics[0].Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return c.Name == retentionBytes
			}))
		}),
		on(func(r *kmsg.CreateTopicsResponse) {
			if asked.Load() {
				r.Topics[0].ErrorCode = kerr.PolicyViolation.Code
			}
		}),
		hide(kmsg.DescribeConfigs),
	}
	c := trial{proxy: policy, want: "pass", leftOut: "settings the"}
	r := c.start(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap())
	c.finish(t, r)
	if _, has := r.settings[retentionBytes]; has || r.settings[retentionTime] == "" || r.settings[cleanupPolicy] == "" {
		t.Errorf("the topic was created with %v", r.settings)
	}
}
