package clients

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// FinalReads is a check at the end of a run. It reads every partition from its log start to its
// end, and verifies that every client can still find the leader of each partition.
type FinalReads struct {
	// Complete: every partition was read to its end.
	Complete bool

	clients  *Clients
	done     bool
	searches []*search
	// checking are the Kafka clients and the keepers whose last check has not ended.
	checking []application
}

// checkingApplication is an application with a last check of its own.
type checkingApplication interface {
	application
	Check(done func())
}

// StartFinalReads starts reading back all partitions at the end of a run; see FinalReads.
func (c *Clients) StartFinalReads() *FinalReads {
	w := &c.run.Plan.Workload
	topics := []runner.Topic{{Name: w.Topic, Recorded: w.Topic, Partitions: len(c.run.PartitionsOf(w.Topic))}}
	for _, one := range c.workers {
		topics = append(topics, one.runner.Topics()...)
	}
	if c.audit != nil {
		c.audit.read() // the committed offsets must still be there
	}
	f := &FinalReads{clients: c, searches: c.search(topics)}
	for _, name := range c.run.Plan.Topics()[1:] {
		topics = append(topics, runner.Topic{Name: name, Recorded: name, Partitions: len(c.run.PartitionsOf(name))})
	}
	for _, one := range c.All {
		if app, ok := one.app.(checkingApplication); ok {
			f.checking = append(f.checking, app)
			app.Check(func() {
				f.checking = slices.DeleteFunc(f.checking, func(other application) bool { return other == app })
			})
		}
	}
	c.Admin.Do(func(client *core.Client) {
		c.Pipeline.ReadOffsets(client)
		runner.NewReader(c.log(), client, topics, func(all bool) { f.done, f.Complete = true, all }).Start()
	})
	return f
}

// Done reports whether all reads have finished, and every client has found the leader of every
// partition.
func (f *FinalReads) Done() bool {
	return f.done && len(f.checking) == 0 && f.clients.run.Pending() == 0 && !f.Missing().Exists()
}

// Missing describes a client that has not found a partition's leader yet, if there is one.
func (f *FinalReads) Missing() testbed.Unmet {
	if len(f.checking) > 0 {
		return f.checking[0].Missing()
	}
	for _, s := range f.searches {
		if !s.found {
			about := f.clients.run.AboutPartition(s.topic.Recorded, s.partition, oracle.Clients).On(s.client.Host.Name)
			return testbed.NotYet(about, "client %s finds no leader of %s/%d; its last error: %v", s.client.Host.Name, s.topic.Recorded, s.partition, s.lastError)
		}
	}
	return testbed.Unmet{}
}

// search is a client's search for the leader of a partition. The client is not restarted after the
// faults, so its cached metadata may be outdated. It must find the leader nevertheless.
type search struct {
	client    *Client
	topic     runner.Topic
	partition api.Partition
	found     bool
	lastError *api.Error
}

// searchPause is the time between two attempts to find a leader.
const searchPause = env.Second

// search makes every client core search for the leader of every partition.
func (c *Clients) search(topics []runner.Topic) (all []*search) {
	for _, one := range slices.DeleteFunc(slices.Clone(c.All), (*Client).SpeaksKafka) {
		for _, t := range topics {
			for p := range t.Partitions {
				s := &search{client: one, topic: t, partition: api.Partition(p)}
				all = append(all, s)
				one.Host.Do(func(p env.Process) { s.ask(p.(*core.Client)) })
			}
		}
	}
	return all
}

// ask repeats a request until a leader answers it. A non-retriable error ends the search too.
// "Unknown topic" ends it only if the topic may have been deleted.
func (s *search) ask(c *core.Client) {
	c.ListOffsets(s.topic.Name, s.partition, api.OffsetSpec_LATEST, testbed.AdminTimeout, func(result core.Result) {
		s.lastError = result.Err
		deleted := result.Err.GetCode() == api.Code_UNKNOWN_TOPIC_OR_PARTITION
		if s.found = result.Err == nil || deleted && s.topic.Lost || !deleted && !result.Err.Code.Retriable(); !s.found {
			c.After(searchPause, func() { s.ask(c) })
		}
	})
}
