package server

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/trace"
)

// metrics are the node's Prometheus metrics. Each scrape asks the node for its current state.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	took     *prometheus.HistogramVec
	syncs    prometheus.Histogram
	events   *prometheus.CounterVec
}

// seconds are the bucket bounds of the latency histograms: from 0.25 ms, for a fast sync, to 8 s,
// for a request that waits through a leader election.
var seconds = prometheus.ExponentialBuckets(0.00025, 2, 16)

func newMetrics(s *Server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_requests_total", Help: "Requests of clients that were answered, by kind and code of the answer.",
		}, []string{"request", "code"}),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprise_request_duration_seconds", Buckets: seconds,
			Help: "Time from the arrival of a client's request to its answer, by kind. A fetch may have asked to wait.",
		}, []string{"request"}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "reprise_disk_sync_duration_seconds", Buckets: seconds, Help: "Time that the disk takes for a sync of a file or folder.",
		}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprise_events_total", Help: "Events of the node, by name: those of its log, and rare paths taken.",
		}, []string{"event"}),
	}
	m.registry.MustRegister(m.requests, m.took, m.syncs, m.events, &nodeCollector{s},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.startAtZero()
	return m
}

// startAtZero creates every counter. Prometheus' increase() misses the first event of a counter that
// appears with the value 1.
func (m *metrics) startAtZero() {
	for _, name := range trace.Names() {
		m.events.WithLabelValues(name)
	}
	for _, kind := range api.RequestKinds() {
		m.took.WithLabelValues(kind)
		for _, code := range api.Code_name {
			m.requests.WithLabelValues(kind, code)
		}
	}
}

func (m *metrics) answered(a rpc.Answered) {
	m.requests.WithLabelValues(a.Kind, a.Code.String()).Inc()
	m.took.WithLabelValues(a.Kind).Observe(a.Took.Seconds())
}

func (m *metrics) count(sink trace.Sink) trace.Sink {
	return func(e trace.Event) {
		m.events.WithLabelValues(e.Name).Inc()
		sink(e)
	}
}

// These metrics come from nodeCollector.
var (
	servesDesc = prometheus.NewDesc("reprise_node_serves", "1 once the node has recovered, or joined, and serves.", nil, nil)
	infoDesc   = prometheus.NewDesc("reprise_node_info", "1; the labels say which node of which cluster this is.", []string{"version", "cluster", "node"}, nil)
	metaDesc   = prometheus.NewDesc("reprise_meta_reachable", "1 while the node knows a leader of the meta group. Without one, topics, nodes and users cannot be changed.", nil, nil)
	levelDesc  = prometheus.NewDesc("reprise_cluster_level", "Level of the cluster, which rises once all nodes know the next.", nil, nil)
	freeDesc   = prometheus.NewDesc("reprise_disk_free_bytes", "Room on the disk of the node's data.", nil, nil)

	kafkaConnectionsDesc = prometheus.NewDesc("reprise_kafka_connections", "Open connections of Kafka clients.", nil, nil)
	kafkaHeldDesc        = prometheus.NewDesc("reprise_kafka_held_bytes", "Memory that large requests and answers of Kafka clients hold.", nil, nil)

	transactionsDesc = prometheus.NewDesc("reprise_transactions_open", "Transactions that this node coordinates and that are not complete.", nil, nil)
	oldestDesc       = prometheus.NewDesc("reprise_transaction_oldest_age_seconds", "Age of the oldest open transaction that this node coordinates; 0 without one.", nil, nil)

	perPartition  = []string{"topic", "partition"}
	leaderDesc    = prometheus.NewDesc("reprise_partition_leader", "1 where this node leads the partition, 0 where it follows.", perPartition, nil)
	restoringDesc = prometheus.NewDesc("reprise_partition_restoring", "1 while the partition's log does not open, and is restored from other replicas.", perPartition, nil)
	startDesc     = prometheus.NewDesc("reprise_partition_log_start_offset", "First offset of the partition.", perPartition, nil)
	endDesc       = prometheus.NewDesc("reprise_partition_log_end_offset", "Offset of the partition's next record, as this replica knows it.", perPartition, nil)
	unappliedDesc = prometheus.NewDesc("reprise_partition_unapplied_entries", "Log entries that are committed and not applied on this node.", perPartition, nil)
	followersDesc = prometheus.NewDesc("reprise_partition_follower_lag_entries", "Committed log entries that the slowest follower lacks; on the leader only.", perPartition, nil)

	cleanDesc   = prometheus.NewDesc("reprise_partition_clean_bytes", "Size of the batches that compaction has kept.", perPartition, nil)
	dirtyDesc   = prometheus.NewDesc("reprise_partition_dirty_bytes", "Size of the batches that compaction has yet to clean.", perPartition, nil)
	stalledDesc = prometheus.NewDesc("reprise_partition_compaction_stalled", "1 on the leader while a compaction pass is due and cannot go on.", perPartition, nil)

	perGroup        = []string{"group"}
	groupsDesc      = prometheus.NewDesc("reprise_groups", "Consumer groups that this node coordinates, by state.", []string{"state"}, nil)
	membersDesc     = prometheus.NewDesc("reprise_group_members", "Members of the consumer group; on its coordinator only, as all of a group.", perGroup, nil)
	generationDesc  = prometheus.NewDesc("reprise_group_generation", "Generation of the consumer group: each change of who is to own what begins one.", perGroup, nil)
	groupLagDesc    = prometheus.NewDesc("reprise_group_lag_records", "Records that the group has yet to read, without deleted ones, of the partitions where it has committed and this node has a replica.", perGroup, nil)
	groupUnseenDesc = prometheus.NewDesc("reprise_group_lag_unknown_partitions", "Partitions of the group whose lag is not counted: this node has no replica of them, or the group has committed nothing there yet.", perGroup, nil)
)

// maxGroups limits how many consumer groups have metrics of their own. reprise_groups still counts
// all of them.
const maxGroups = 1000

// nodeCollector collects the node's current state.
type nodeCollector struct{ server *Server }

// Describe implements prometheus.Collector.
func (c *nodeCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		servesDesc, infoDesc, metaDesc, levelDesc, freeDesc, leaderDesc, restoringDesc, startDesc, endDesc, unappliedDesc, followersDesc,
		groupsDesc, membersDesc, generationDesc, groupLagDesc, groupUnseenDesc, kafkaConnectionsDesc, kafkaHeldDesc,
		transactionsDesc, oldestDesc, cleanDesc, dirtyDesc, stalledDesc,
	} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	v := c.server.view()
	gauge(servesDesc, boolValue(v.serves))
	gauge(infoDesc, 1, c.server.version, v.cluster, v.node)
	gauge(freeDesc, float64(c.server.disk.Free()))
	gauge(kafkaConnectionsDesc, float64(c.server.kafka.Connections()))
	gauge(kafkaHeldDesc, float64(c.server.kafka.HeldBytes()))
	if v.serves {
		gauge(metaDesc, boolValue(v.metaLed))
		gauge(levelDesc, float64(v.level))
		gauge(transactionsDesc, float64(v.transactions))
		gauge(oldestDesc, float64(v.oldestTransaction)/1000)
	}
	for _, p := range v.partitions {
		at := []string{p.Topic, strconv.Itoa(int(p.Partition))}
		gauge(leaderDesc, boolValue(p.Leads), at...)
		gauge(restoringDesc, boolValue(p.Restoring), at...)
		if p.Restoring {
			continue
		}
		gauge(startDesc, float64(p.LogStart), at...)
		gauge(endDesc, float64(p.LogEnd), at...)
		gauge(unappliedDesc, float64(p.Unapplied), at...)
		if s := p.Compaction; s != nil {
			gauge(cleanDesc, float64(s.GetCleanBytes()), at...)
			gauge(dirtyDesc, float64(s.GetDirtyBytes()), at...)
			gauge(stalledDesc, boolValue(s.GetStalled() != ""), at...)
		}
		if p.Leads {
			gauge(followersDesc, float64(p.Behind), at...)
		}
	}
	collectGroups(gauge, v.groups)
}

func collectGroups(gauge func(d *prometheus.Desc, value float64, labels ...string), groups []broker.ConsumerGroupView) {
	slices.SortStableFunc(groups, func(a, b broker.ConsumerGroupView) int { return cmp.Compare(interest(b), interest(a)) })
	count := map[string]int{}
	for i, g := range groups {
		count[g.State]++
		if i >= maxGroups {
			continue
		}
		gauge(membersDesc, float64(g.Members), g.Group)
		gauge(generationDesc, float64(g.Generation), g.Group)
		gauge(groupLagDesc, float64(g.Lag), g.Group)
		gauge(groupUnseenDesc, float64(g.Unknown), g.Group)
	}
	for _, state := range []string{broker.GroupEmpty, broker.GroupStable, broker.GroupRebalancing} {
		gauge(groupsDesc, float64(count[state]), state)
	}
}

// interest ranks the groups that compete for the maxGroups places: those with members come first,
// and then those that have left records unread.
func interest(g broker.ConsumerGroupView) int {
	switch {
	case g.Members > 0:
		return 2
	case g.Lag > 0:
		return 1
	}
	return 0
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// timedFS is a file system that measures how long syncs take.
type timedFS struct {
	osenv.FS
	syncs prometheus.Observer
}

// Open implements osenv.FS.
func (t timedFS) Open(name string, create bool) (osenv.File, int64, error) {
	f, size, err := t.FS.Open(name, create)
	if err != nil {
		return nil, 0, err
	}
	return timedFile{f, t.syncs}, size, nil
}

// SyncFolder implements osenv.FS.
func (t timedFS) SyncFolder(name string) error {
	defer observe(t.syncs, time.Now())
	return t.FS.SyncFolder(name)
}

type timedFile struct {
	osenv.File
	syncs prometheus.Observer
}

// Sync implements osenv.File.
func (t timedFile) Sync() error {
	defer observe(t.syncs, time.Now())
	return t.File.Sync()
}

func observe(o prometheus.Observer, since time.Time) { o.Observe(time.Since(since).Seconds()) }

// view is the part of the node's state that the metrics show.
type view struct {
	serves        bool
	cluster, node string
	metaLed       bool // the node knows a leader of the meta group
	level         api.Level
	partitions    []broker.PartitionView
	groups        []broker.ConsumerGroupView

	transactions      int
	oldestTransaction api.Milliseconds
}
