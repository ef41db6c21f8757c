package clients

import (
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
)

// Admin is the administrator's client. Its requests are not part of the history.
type Admin struct {
	run  *testbed.Run
	host *world.Host
}

// NewAdmin makes the administrator's client. StartAdmin starts it.
func NewAdmin(run *testbed.Run) *Admin { return &Admin{run: run} }

// adminPause is the time between two attempts of a request that must succeed.
const adminPause = env.Second

// Do runs a call on the client.
func (a *Admin) Do(call func(*core.Client)) {
	a.host.Do(func(p env.Process) { call(p.(*core.Client)) })
}

// StartAdmin starts the administrator's client.
func (c *Clients) StartAdmin() {
	c.Admin.host = c.run.ClientHost(testbed.AdminHost)
	c.startCore(c.Admin.host, longAttempt)
}

// LearnNodes asks for the metadata, as an operator does who checks a new cluster. A client that was started with
// only the first node's address would otherwise lose the cluster with that node.
func (a *Admin) LearnNodes() {
	a.Do(func(c *core.Client) { c.Metadata(&api.MetadataRequest{}, testbed.AdminTimeout, func(core.Result) {}) })
}

// topicConfigs are the initial configs of a workload's topic.
func topicConfigs(w *workloads.Config) []*api.TopicConfig {
	var list []*api.TopicConfig
	set := func(name string, value int64) {
		if value != 0 {
			list = append(list, &api.TopicConfig{Name: name, Value: strconv.FormatInt(value, 10)})
		}
	}
	set(testbed.RetentionTime, w.RetentionTime)
	set(testbed.RetentionBytes, w.RetentionBytes)
	return list
}

// CreateTopic creates all of Plan.Topics. It retries until it succeeds.
func (a *Admin) CreateTopic(done func()) {
	w := &a.run.Plan.Workload
	all := []*api.CreateTopicRequest{{Name: w.Topic, Partitions: int32(w.Partitions), Configs: topicConfigs(w)}}
	for _, name := range a.run.Plan.Pipeline.Topics() {
		all = append(all, &api.CreateTopicRequest{Name: name, Partitions: int32(a.run.Plan.Pipeline.Width())})
	}
	if l := &a.run.Plan.Pipeline; l.Compacts() {
		all[len(all)-1].Configs = compactionConfigs(&l.Compaction)
	}
	if a.run.Plan.Habits.SeveralTopics {
		all = append(all, &api.CreateTopicRequest{Name: a.run.Plan.SideTopic(), Partitions: plan.SidePartitions})
	}
	if o := &a.run.Plan.Overload; o.Used() {
		all = append(all, &api.CreateTopicRequest{Name: plan.FloodTopic, Partitions: int32(o.Partitions)})
	}
	for _, q := range all {
		if q.Name != w.Topic || !w.Retains() {
			q.Configs = append(q.Configs, slices.DeleteFunc(a.run.Plan.KeepAll(), func(c *api.TopicConfig) bool {
				return c.Name == "cleanup.policy" && a.run.Plan.Pipeline.IsCompacted(q.Name) // it has its own
			})...)
		}
	}
	if retention := a.run.Plan.Registry.DeleteRetention; retention > 0 && a.run.Plan.Registry.Used() {
		all = append(all, a.schemasTopic(retention))
	}
	a.capShares(func() {
		a.configureShares(0, func() { a.throttle(all[0], func() { a.create(all, done) }) })
	})
}

// schemasLag is how long a record of the registry waits for compaction at most.
const schemasLag plan.Milliseconds = 500

// schemasTopic returns the topic of a schema registry, with so small segments that a few changes cause a pass.
func (a *Admin) schemasTopic(deleteRetention plan.Milliseconds) *api.CreateTopicRequest {
	configs := compactionConfigs(&plan.Compaction{
		Policy: "compact", DeleteRetention: deleteRetention, MaxLag: schemasLag, DirtyRatio: 10,
	})
	for _, c := range a.run.Plan.NoRefusals() {
		if c.Name != "cleanup.policy" {
			configs = append(configs, c)
		}
	}
	return &api.CreateTopicRequest{Name: plan.SchemasTopic, Partitions: 1, SegmentBytes: 4 << 10, Configs: configs}
}

func compactionConfigs(c *plan.Compaction) []*api.TopicConfig {
	list := []*api.TopicConfig{
		testbed.TopicConfig(plan.CleanupPolicy, int64(slices.Index(plan.Policies, c.Policy))),
		testbed.TopicConfig(plan.DeleteRetention, int64(c.DeleteRetention)),
		testbed.TopicConfig(plan.MinLag, int64(c.MinLag)),
		testbed.TopicConfig(plan.DirtyRatio, c.DirtyRatio),
	}
	if c.MaxLag > 0 {
		list = append(list, testbed.TopicConfig(plan.MaxLag, int64(c.MaxLag)))
	}
	return list
}

func (a *Admin) create(all []*api.CreateTopicRequest, done func()) {
	if len(all) == 0 {
		done()
		return
	}
	q := all[0]
	if a.run.Plan.Replicas > 0 {
		q.ReplicationFactor = int32(a.run.Plan.ReplicationFactor())
	}
	a.askForSpare(q)
	a.Do(func(c *core.Client) {
		c.CreateTopic(q, testbed.AdminTimeout, func(result core.Result) {
			if result.Err == nil || result.Err.Code == api.Code_TOPIC_ALREADY_EXISTS {
				a.create(all[1:], done)
				return
			}
			a.run.World.Agenda.After(adminPause, func() { a.create(all, done) })
		})
	})
}

// EndRetention removes the retention limits of all topics. It retries until it succeeds.
func (a *Admin) EndRetention(done func()) { a.endRetention(a.run.Plan.RetainingTopics(), done) }

func (a *Admin) endRetention(topics []string, done func()) {
	if len(topics) == 0 {
		done()
		return
	}
	q := &api.AlterTopicRequest{Unset: []string{testbed.RetentionTime, testbed.RetentionBytes}}
	if keep := a.run.Plan.NoRetention(); keep != nil {
		q = &api.AlterTopicRequest{Set: keep}
	}
	a.Do(func(c *core.Client) {
		c.AlterTopic(topics[0], q, testbed.AdminTimeout, func(result core.Result) {
			if result.Err == nil {
				a.endRetention(topics[1:], done)
				return
			}
			a.run.World.Agenda.After(adminPause, func() { a.endRetention(topics, done) })
		})
	})
}
