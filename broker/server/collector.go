package server

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
)

// These metrics come from nodeCollector.
var (
	servesDesc  = prometheus.NewDesc("reprise_node_serves", "1 once the node has recovered, or joined, and serves.", nil, nil)
	infoDesc    = prometheus.NewDesc("reprise_node_info", "1; the labels say which node of which cluster this is.", []string{"version", "cluster", "node"}, nil)
	metaDesc    = prometheus.NewDesc("reprise_meta_reachable", "1 while the node knows a leader of the meta group. Without one, topics, nodes and users cannot be changed.", nil, nil)
	levelDesc   = prometheus.NewDesc("reprise_cluster_level", "Level of the cluster, which rises once all nodes know the next.", nil, nil)
	freeDesc    = prometheus.NewDesc("reprise_disk_free_bytes", "Free space on the disk of the node's data.", nil, nil)
	usedDesc    = prometheus.NewDesc("reprise_disk_used_bytes", "Size of the node's journal and segments.", nil, nil)
	reserveDesc = prometheus.NewDesc("reprise_disk_reserve_bytes", "Free space below which the node refuses new records.", nil, nil)
	yieldDesc   = prometheus.NewDesc("reprise_disk_background_waiting", "Reads of old records, and steps of copies, compaction and the scrub, that wait for their turn at the disk.", nil, nil)
	slowDesc    = prometheus.NewDesc("reprise_disk_slow", "1 while the node finds its disk slow or hanging, as 'cluster status' shows.", nil, nil)
	waitDesc    = prometheus.NewDesc("reprise_disk_wait_seconds", "Age of the oldest call to the file system that has not returned, by kind; 0 without one.", []string{"call"}, nil)

	journalFreeDesc = prometheus.NewDesc("reprise_journal_disk_free_bytes", "Free space on the disk of the node's journal.", nil, nil)

	// The label is not named cluster, because many Prometheus setups give their targets one of that name.
	perCluster          = []string{"cluster_id"}
	nodesDesc           = prometheus.NewDesc("reprise_cluster_nodes", "Nodes of the cluster, up or down.", perCluster, nil)
	missingDesc         = prometheus.NewDesc("reprise_cluster_missing_nodes", "Nodes that have yet to join for the cluster to have its cluster.size.", perCluster, nil)
	downDesc            = prometheus.NewDesc("reprise_cluster_node_down", "1 for a node that the leader of the meta group does not hear; on that leader only.", []string{"cluster_id", "node_id"}, nil)
	partitionsDesc      = prometheus.NewDesc("reprise_cluster_partitions", "Partitions of the cluster.", perCluster, nil)
	leaderlessDesc      = prometheus.NewDesc("reprise_leaderless_partitions", "Partitions of the whole cluster for which this node knows no live leader. Take the minimum over the nodes.", perCluster, nil)
	underReplicatedDesc = prometheus.NewDesc("reprise_under_replicated_partitions", "Partitions that this node leads with too few replicas in sync. Take the sum over the nodes.", perCluster, nil)

	replacementLeftDesc  = prometheus.NewDesc("reprise_replacement_replicas_left", "Replicas and votes in the meta group that are still with members whose address this node has taken.", nil, nil)
	replacementStuckDesc = prometheus.NewDesc("reprise_replacement_replicas_stuck", "The part of the replicas left that this node cannot or may not take over by itself.", nil, nil)

	perTopic     = []string{"topic"}
	producedDesc = prometheus.NewDesc("reprise_topic_produced_bytes_total", "Bytes of valid record batches that clients of either protocol have sent to this node as a leader.", perTopic, nil)
	fetchedDesc  = prometheus.NewDesc("reprise_topic_fetched_bytes_total", "Bytes of record batches that clients of either protocol have fetched from this node.", perTopic, nil)
	followerDesc = prometheus.NewDesc("reprise_topic_follower_fetched_bytes_total", "The part of the fetched bytes that this node has served as a follower.", perTopic, nil)
	sizeDesc     = prometheus.NewDesc("reprise_topic_disk_bytes", "Size of the topic's segments on this node.", perTopic, nil)

	perQuota       = []string{"entity", "quota"}
	quotaBytesDesc = prometheus.NewDesc("reprise_quota_bytes_total", "Bytes that a quota has admitted on this node. The clients of a default count together.", perQuota, nil)
	throttledDesc  = prometheus.NewDesc("reprise_quota_throttled_total", "Times that a quota has made a client wait on this node.", perQuota, nil)

	connectionsDesc = prometheus.NewDesc("reprise_connections", "Open incoming connections, by protocol: grpc, kafka and registry of clients, peer of other nodes.", []string{"protocol"}, nil)
	plaintextDesc   = prometheus.NewDesc("reprise_plaintext_connections", "Open incoming connections without TLS, by the position of the listener from 1; only with --listener-security.", []string{"listener"}, nil)
	expiryDesc      = prometheus.NewDesc("reprise_certificate_expiry_timestamp_seconds", "Unix time at which the first certificate in use expires: of the node's chain, and of the authorities.", []string{"certificate"}, nil)

	kafkaConnectionsDesc = prometheus.NewDesc("reprise_kafka_connections", "Open connections of Kafka clients.", nil, nil)
	kafkaCoalescingDesc  = prometheus.NewDesc("reprise_kafka_coalescing_seconds", "How long small requests of Kafka clients may wait for others. It is 0 unless the node is short of CPU.", nil, nil)
	kafkaHeldDesc        = prometheus.NewDesc("reprise_kafka_held_bytes", "Memory that requests and answers hold in the budgets that Kafka clients share with gRPC clients.", nil, nil)

	transactionsDesc = prometheus.NewDesc("reprise_transactions_open", "Transactions that this node coordinates and that are not complete.", nil, nil)
	oldestDesc       = prometheus.NewDesc("reprise_transaction_oldest_age_seconds", "Age of the oldest open transaction that this node coordinates; 0 without one.", nil, nil)

	perPartition  = []string{"topic", "partition"}
	leaderDesc    = prometheus.NewDesc("reprise_partition_leader", "1 where this node leads the partition, 0 where it follows.", perPartition, nil)
	restoringDesc = prometheus.NewDesc("reprise_partition_restoring", "1 while the partition's log does not open, and is restored from other replicas.", perPartition, nil)
	asideDesc     = prometheus.NewDesc("reprise_logs_set_aside", "Logs of replaced replicas that this node keeps until their successors are complete.", nil, nil)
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
		servesDesc, infoDesc, metaDesc, levelDesc, freeDesc, leaderDesc, restoringDesc, asideDesc, startDesc, endDesc, unappliedDesc, followersDesc,
		groupsDesc, membersDesc, generationDesc, groupLagDesc, groupUnseenDesc, kafkaConnectionsDesc, kafkaHeldDesc, kafkaCoalescingDesc,
		transactionsDesc, oldestDesc, cleanDesc, dirtyDesc, stalledDesc, usedDesc, reserveDesc, connectionsDesc, expiryDesc, plaintextDesc,
		nodesDesc, missingDesc, downDesc, partitionsDesc, leaderlessDesc, underReplicatedDesc, producedDesc, fetchedDesc, followerDesc, sizeDesc,
		quotaBytesDesc, throttledDesc, shareLagDesc, shareFlightDesc, shareRecordsDesc, slowDesc, waitDesc, yieldDesc,
		replacementLeftDesc, replacementStuckDesc, blockedLettersDesc, journalFreeDesc,
	} {
		out <- d
	}
	for _, d := range registryDescs {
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
	free := c.server.disk.Free()
	gauge(freeDesc, float64(free))
	if c.server.journalFree != nil {
		free = c.server.journalFree()
	}
	gauge(journalFreeDesc, float64(free))
	gauge(reserveDesc, float64(c.server.reserve))
	gauge(slowDesc, boolValue(v.diskSlow))
	waits := c.server.calls.waits()
	for _, kind := range callKinds {
		gauge(waitDesc, waits[kind].Seconds(), kind)
	}
	c.collectNetwork(gauge)
	if r := c.server.registry; r != nil {
		r.collect(out, gauge)
	}
	if v.serves {
		collectCluster(gauge, v.cluster, v.health)
		gauge(replacementLeftDesc, float64(v.replacement.Left))
		gauge(replacementStuckDesc, float64(v.replacement.Stuck))
		gauge(usedDesc, float64(v.diskBytes))
		gauge(yieldDesc, float64(v.backgroundWaiting))
		gauge(metaDesc, boolValue(v.metaLed))
		gauge(levelDesc, float64(v.level))
		gauge(transactionsDesc, float64(v.transactions))
		gauge(oldestDesc, float64(v.oldestTransaction)/1000)
	}
	for _, t := range v.topics {
		out <- prometheus.MustNewConstMetric(producedDesc, prometheus.CounterValue, float64(t.ProducedBytes), t.Topic)
		out <- prometheus.MustNewConstMetric(fetchedDesc, prometheus.CounterValue, float64(t.FetchedBytes), t.Topic)
		out <- prometheus.MustNewConstMetric(followerDesc, prometheus.CounterValue, float64(t.FollowerBytes), t.Topic)
		gauge(sizeDesc, float64(t.DiskBytes), t.Topic)
	}
	for _, q := range v.quotas {
		out <- prometheus.MustNewConstMetric(quotaBytesDesc, prometheus.CounterValue, float64(q.Bytes), q.Entity.String(), q.Direction.String())
		out <- prometheus.MustNewConstMetric(throttledDesc, prometheus.CounterValue, float64(q.Throttled), q.Entity.String(), q.Direction.String())
	}
	collectPartitions(gauge, v.partitions)
	collectGroups(gauge, v.groups)
	collectShares(gauge, v.shares)
	gauge(blockedLettersDesc, float64(v.blockedLetters))
	for _, s := range v.shareCounts {
		out <- prometheus.MustNewConstMetric(shareRecordsDesc, prometheus.CounterValue, float64(s.Records), s.Action)
	}
}

// gaugeFunc adds a gauge to a scrape.
type gaugeFunc func(d *prometheus.Desc, value float64, labels ...string)

func (c *nodeCollector) collectNetwork(gauge gaugeFunc) {
	clients, peers := c.server.network.Connections()
	kafka := c.server.kafka.Connections()
	gauge(connectionsDesc, float64(clients), "grpc")
	gauge(connectionsDesc, float64(peers), "peer")
	gauge(connectionsDesc, float64(kafka), "kafka")
	gauge(kafkaConnectionsDesc, float64(kafka))
	gauge(kafkaCoalescingDesc, time.Duration(c.server.kafka.Coalescing().Interval).Seconds())
	gauge(kafkaHeldDesc, float64(c.server.kafka.HeldBytes()))
	for i, count := range c.server.network.PlaintextConnections() {
		gauge(plaintextDesc, float64(count), strconv.Itoa(i+1))
	}
	chain, authorities := c.server.network.Certificates()
	collectExpiry(gauge, "node", chain)
	collectExpiry(gauge, "authority", authorities)
}

func collectExpiry(gauge gaugeFunc, label string, list []*x509.Certificate) {
	if len(list) > 0 {
		first := slices.MinFunc(list, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		gauge(expiryDesc, float64(first.NotAfter.Unix()), label)
	}
}

func collectCluster(gauge gaugeFunc, id string, v broker.ClusterView) {
	if v.Nodes == 0 {
		return // a new node without metadata would claim that no partition lacks a leader
	}
	gauge(nodesDesc, float64(v.Nodes), id)
	gauge(missingDesc, float64(v.MissingNodes), id)
	gauge(partitionsDesc, float64(v.Partitions), id)
	gauge(leaderlessDesc, float64(v.Leaderless), id)
	gauge(underReplicatedDesc, float64(v.UnderReplicated), id)
	for _, m := range v.Members {
		gauge(downDesc, boolValue(m.Down), id, strconv.FormatUint(uint64(m.Node), 10))
	}
}

func collectPartitions(gauge gaugeFunc, partitions []broker.PartitionView) {
	aside := 0
	for _, p := range partitions {
		aside += p.SetAside
	}
	gauge(asideDesc, float64(aside))

	for _, p := range partitions {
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
}

func collectGroups(gauge gaugeFunc, groups []broker.ConsumerGroupView) {
	slices.SortStableFunc(groups, func(a, b broker.ConsumerGroupView) int { return cmp.Compare(interest(b), interest(a)) })
	count := map[string]int{}
	for i, g := range groups {
		count[g.State]++
		if i >= maxGroups {
			continue
		}
		gauge(membersDesc, float64(g.Members), g.Group)
		gauge(generationDesc, float64(g.Generation), g.Group)
		if !g.Share {
			gauge(groupLagDesc, float64(g.Lag), g.Group)
			gauge(groupUnseenDesc, float64(g.Unknown), g.Group)
		}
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

// view is the part of the node's state that the metrics show.
type view struct {
	serves        bool
	cluster, node string
	metaLed       bool // the node knows a leader of the meta group
	level         api.Level
	health        broker.ClusterView
	replacement   broker.ReplacementView
	diskBytes     int64
	// backgroundWaiting counts the reads and writes that wait for the budget of the disk.
	backgroundWaiting int
	diskSlow          bool
	topics            []broker.TopicView
	quotas            []broker.QuotaView
	partitions        []broker.PartitionView
	groups            []broker.ConsumerGroupView
	shares            []broker.ShareView
	shareCounts       []broker.ShareCount
	blockedLetters    api.Offset

	transactions      int
	oldestTransaction api.Milliseconds
}
