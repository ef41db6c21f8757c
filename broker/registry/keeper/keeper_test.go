package keeper_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/keeper"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

func TestOnlyAWriteCreatesTheTopic(t *testing.T) {
	c := newCluster(t, 3)
	a, b := c.newSite(), c.newSite()
	a.host.Do(func(env.Process) { a.Start() })
	a.expect("")
	if err := a.change(remove("a", false)); registry.CodeOf(err) != registry.SubjectNotFound {
		t.Errorf("the deletion of nothing gets %v", err)
	}
	if topics := c.topics(); len(topics) > 0 {
		t.Fatalf("there are topics before the first write: %v", topics)
	}

	both := []*outcome{a.begin(register("a")), b.begin(register("a"))}
	if err := errors.Join(c.await(both[0]), c.await(both[1])); err != nil {
		t.Fatal(err)
	}
	b.expect("a[1]")
	topic := c.topics()[0]
	compacts := slices.ContainsFunc(topic.Configs, func(c *api.TopicConfig) bool { return c.Value == "compact" })
	if len(topic.Partitions) != 1 || len(topic.Partitions[0].Replicas) != 3 || !compacts || c.bounds().End != 1 {
		t.Errorf("the topic is %v, with the bounds %v", topic, c.bounds())
	}
}

func TestUnsuitableTopics(t *testing.T) {
	for _, test := range []struct {
		partitions int32
		configs    []string
		refusal    string
	}{
		{2, []string{"cleanup.policy", "compact"}, "it has 2 partitions"},
		{1, []string{"retention.ms", "1000000"}, "retention would delete schemas"},
		{1, []string{"cleanup.policy", "compact,delete", "retention.ms", "-1", "retention.bytes", "9999"}, "retention would"},
		{1, []string{"cleanup.policy", "compact", "max.message.bytes", "100"}, "raise max.message.bytes"},
		{1, []string{"cleanup.policy", "compact", "retention.ms", "1"}, ""},
		{1, []string{"retention.ms", "-1"}, ""},
	} {
		c := newCluster(t, 1)
		c.createTopic(&api.CreateTopicRequest{Partitions: test.partitions}, test.configs...)
		err := c.admin.change(register("a"))
		switch {
		case test.refusal == "":
			c.admin.expect("a[1]")
		case !errors.Is(err, keeper.ErrTopic) || !strings.Contains(err.Error(), test.refusal):
			t.Errorf("%+v: the write gets %v", test, err)
		default:
			c.admin.expect("")
		}
	}
}

func TestReadsShareRounds(t *testing.T) {
	c := newCluster(t, 1)
	c.admin.mustChange(register("a"))
	c.admin.expect("a[1]")
	clear(c.requests)

	served, busy := 0, 0
	c.admin.host.Do(func(env.Process) {
		for range keeper.MaxPending + 1 {
			c.admin.Read(timeout, func(_ *registry.State, err error) {
				if err == nil {
					served++
				} else if errors.Is(err, keeper.ErrBusy) {
					busy++
				}
			})
		}
	})
	c.Run(env.Second)
	if served != keeper.MaxPending || busy != 1 || c.requests["list_offsets"] != 2 || c.requests["fetch"] != 0 {
		t.Errorf("%d reads are served and %d refused, with the requests %v", served, busy, c.requests)
	}
}

// A keeper far from the leader loses every race against one that is near and never idle.
func TestDistantKeeperDoesNotStarve(t *testing.T) {
	c := newCluster(t, 1)
	near, far := c.newSite(), c.newSite()
	near.mustChange(register("first"))
	c.World.StartFault(1, netsim.Fault{
		Sides: netsim.Isolate(string(far.host.Name), []string{"n1:1"}),
		Worse: netsim.Profile{Latency: netsim.Time(20 * env.Millisecond)},
	})

	late := far.begin(register("far"))
	writes := 0
	for ; !late.ended; writes++ {
		near.mustChange(register(fmt.Sprint("near", writes)))
	}
	if lost := far.Stats().Conflicts; late.err != nil || lost == 0 || lost > 5 {
		t.Errorf("the distant keeper ends with %v, after %d conflicts and %d writes of the other", late.err, lost, writes)
	}
}

// dropAnswers loses the answers to conditional appends.
func dropAnswers(a *testcluster.Answer) {
	if a.Response.GetAppendAt() != nil {
		a.Response = nil
	}
}

func TestLostAcknowledgement(t *testing.T) {
	c := newCluster(t, 1)
	a, b := c.newSite(), c.newSite()
	a.mustChange(register("a"))

	// Both keepers decide the same records, and neither hears who has won.
	c.Intercept = dropAnswers
	both := []*outcome{a.begin(remove("a", false)), b.begin(remove("a", false))}
	c.Run(env.Second)
	c.Intercept = nil
	c.admin.mustChange(remove("a", true))

	first, second := c.await(both[0]), c.await(both[1])
	if (first == nil) == (second == nil) || registry.CodeOf(errors.Join(first, second)) != registry.SubjectNotFound {
		t.Errorf("the two deletions get %v and %v; want one success, and one subject that is not found", first, second)
	}
	if rescued := a.Stats().Rescued + b.Stats().Rescued; rescued != 1 {
		t.Errorf("%d changes were found in the topic", rescued)
	}
}

// newCompactingCluster has a topic that is compacted soon, and keeps tombstones only briefly.
func newCompactingCluster(t *testing.T) *cluster {
	c := newCluster(t, 1)
	c.createTopic(&api.CreateTopicRequest{Partitions: 1},
		"cleanup.policy", "compact", "delete.retention.ms", "10", "max.compaction.lag.ms", "100")
	return c
}

// purge waits until compaction has removed all tombstones so far. It registers the subject z.
func (c *cluster) purge() {
	end := c.bounds().End
	c.admin.mustChange(register("z"))
	for range 100 {
		if c.bounds().Purged >= end {
			return
		}
		c.Run(env.Second)
	}
	c.t.Fatalf("the bounds stay at %v", c.bounds())
}

func TestOutcomeThatCompactionHides(t *testing.T) {
	c := newCompactingCluster(t)
	a := c.newSite()
	c.Intercept = dropAnswers
	o := a.begin(register("a"))
	c.Run(env.Second)
	a.host.Pause()
	c.Intercept = nil
	c.admin.mustChange(remove("a", false), remove("a", true))
	c.purge()

	a.host.Resume()
	if err := c.await(o); !errors.Is(err, keeper.ErrUnknownOutcome) {
		t.Errorf("the registration gets %v", err)
	}
	a.expect("z[2]")
}

func TestMissedTombstones(t *testing.T) {
	c := newCompactingCluster(t)
	lagging := c.newSite()
	c.admin.mustChange(register("a"), register("b"))
	lagging.expect("a[1] b[2]")
	c.admin.mustChange(remove("b", false), remove("b", true))
	c.purge()

	lagging.expect("a[1] z[3]")
	fresh := c.newSite()
	fresh.expect("a[1] z[3]")
	if old, young := lagging.Stats().Reloads, fresh.Stats().Reloads; old != 1 || young != 0 {
		t.Errorf("the lagging keeper has reloaded %d times, and the new one %d times", old, young)
	}
}

func TestTopicIsDeletedOrTrimmed(t *testing.T) {
	c := newCluster(t, 1)
	a, b := c.newSite(), c.newSite()
	a.mustChange(register("a"))
	b.expect("a[1]")

	c.call(func(admin *core.Client, done func(core.Result)) { admin.DeleteTopic(registry.Topic, 0, done) })
	a.expect("")
	// The new log is as long as the one that b has read.
	a.mustChange(register("b"))
	b.expect("b[1]")
	b.mustChange(register("c"))

	c.call(func(admin *core.Client, done func(core.Result)) { admin.DeleteRecords(registry.Topic, 0, 1, 0, done) })
	b.expect("c[2]")
	c.newSite().expect("c[2]")
}

// A recovery loses a record, and another one gets its offset.
func TestRecoveredPartition(t *testing.T) {
	c := newCluster(t, 5)
	homes := []*api.Assignment{{Nodes: []uint64{1, 2, 3}}}
	c.createTopic(&api.CreateTopicRequest{Partitions: 1, Assignments: homes}, "cleanup.policy", "compact")
	a, b := c.newSite(), c.newSite()
	a.mustChange(register("kept"))
	c.Run(env.Second)
	c.Hosts["n3:1"].Kill()
	a.mustChange(register("lost"))
	a.expect("kept[1] lost[2]")

	c.Hosts["n1:1"].Kill()
	c.Hosts["n2:1"].Kill()
	c.Start("n3:1", func(*broker.Config) {})
	c.Run(10 * env.Second)
	recoverBy := func(plan *api.RecoveryPlan) *api.RecoveryPlan {
		return c.call(func(admin *core.Client, done func(core.Result)) {
			admin.RecoverPartition(&api.TopicRef{Name: registry.Topic}, 0, plan, 0, done)
		}).GetRecoverPartition().GetPlan()
	}
	recoverBy(recoverBy(nil))

	b.mustChange(register("new"))
	a.expect("kept[1] new[2]")
}

// Other programs write compressed batches and transactions.
func TestOtherWriters(t *testing.T) {
	c := newCluster(t, 1)
	a := c.newSite()
	a.mustChange(register("a"))
	recordOf := func(subject string, id int) []batch.Record {
		key := fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject)
		value := fmt.Sprintf(`{"subject":%q,"version":1,"id":%d,"schema":"\"int\"","deleted":false}`, subject, id)
		return []batch.Record{{Key: []byte(key), Value: []byte(value)}}
	}
	c.call(func(admin *core.Client, done func(core.Result)) {
		admin.Produce(registry.Topic, 0, recordOf("copied", 10), core.ProduceOptions{}, done)
	})

	var transactor *core.Transactor
	var tx *core.Transaction
	open := func(records []batch.Record) {
		c.call(func(admin *core.Client, done func(core.Result)) {
			if transactor == nil {
				transactor, _ = admin.Transactor(core.TransactorOptions{ID: "mirror", Timeout: 5 * timeout})
			}
			transactor.Begin(core.TransactionEvents{}, 0, func(begun *core.Transaction, _ core.Result) {
				tx = begun
				tx.Produce(registry.Topic, 0, records, 0, done)
			})
		})
	}
	open(recordOf("aborted", 20))
	a.expect("a[1] copied[10]")
	if err := a.change(register("b")); !errors.Is(err, keeper.ErrUnavailable) {
		t.Errorf("a write during a transaction gets %v", err)
	}
	c.call(func(_ *core.Client, done func(core.Result)) { tx.Abort(0, done) })
	a.mustChange(register("b"))

	open(recordOf("committed", 30))
	waiting := a.begin(register("c"))
	c.Run(env.Second)
	c.call(func(_ *core.Client, done func(core.Result)) { tx.Commit(0, done) })
	if err := c.await(waiting); err != nil {
		t.Error(err)
	}
	c.newSite().expect("a[1] b[11] c[31] committed[30] copied[10]")
}

func TestWithoutAMajority(t *testing.T) {
	c := newCluster(t, 3)
	a := c.newSite()
	a.host.Do(func(env.Process) { a.Start() })
	c.admin.mustChange(register("a"))
	c.Run(6 * env.Second) // nobody asks a, so it learns of the schema by itself
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()

	get := func(id registry.ID) (time env.Time, err error) {
		began := c.World.Agenda.Now()
		o := &outcome{}
		known := func(state *registry.State) bool {
			_, err := state.ByID(id)
			return err == nil
		}
		a.host.Do(func(env.Process) {
			a.ReadKnown(timeout, known, func(_ *registry.State, err error) { *o = outcome{true, err} })
		})
		err = c.await(o)
		return c.World.Agenda.Now() - began, err
	}
	if took, err := get(1); err != nil || took > 2*keeper.StaleAfter {
		t.Errorf("a known id gets %v after %d ms", err, took/env.Millisecond)
	}
	if _, err := get(2); !errors.Is(err, keeper.ErrUnavailable) {
		t.Errorf("an unknown id gets %v", err)
	}
	if took, err := get(1); err != nil || took > 0 {
		t.Errorf("later in the outage, a known id gets %v after %d ms", err, took/env.Millisecond)
	}
	if err := a.change(register("b")); !errors.Is(err, keeper.ErrUnavailable) {
		t.Errorf("a write gets %v", err)
	}

	c.Start("n2:1", func(*broker.Config) {})
	a.mustChange(register("b"))
	a.expect("a[1] b[2]")
}

// The leader answers as release 0.5 answers any request that it does not know.
func TestOlderLeader(t *testing.T) {
	c := newCluster(t, 1)
	c.createTopic(&api.CreateTopicRequest{Partitions: 1}, "cleanup.policy", "compact")
	c.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetAppendAt() != nil {
			a.Response = &api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST, "the request has no body that this node knows")}
		}
	}
	err := c.admin.change(register("a"))
	if !errors.Is(err, keeper.ErrUnavailable) || !strings.Contains(err.Error(), "retry when it is upgraded") {
		t.Errorf("the write gets %v", err)
	}
}
