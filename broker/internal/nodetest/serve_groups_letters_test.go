package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
)

const deadTopic = "dlq.q"

var takesLetters = []*api.TopicConfig{{Name: "errors.deadletterqueue.group.enable", Value: "true"}}

// newLetterQueue returns a queue whose group copies its records to deadTopic, which does not exist yet.
func newLetterQueue(t *testing.T, nodes ...env.Endpoint) workQueue {
	c := newWorkQueue(t, nodes...)
	c.configure(api.DeadLetterTopicConfig, deadTopic)
	c.configure("errors.deadletterqueue.copy.record.enable", "true")
	c.configure("share.delivery.count.limit", "2")
	return c
}

func (c workQueue) createDeadTopic(configs ...*api.TopicConfig) {
	c.must(&api.CreateTopicRequest{Name: deadTopic, Partitions: 1, Configs: append(configs, takesLetters...)})
}

func (c workQueue) addValues(values ...string) {
	c.must(&api.ProduceRequest{Topic: topic("t"), Batch: records(c.t, batch.NoProducer, values...)})
}

func (c workQueue) reject(first, last int64) {
	c.t.Helper()
	c.must(acknowledgeFor("a", first, last, api.Acknowledgement_REJECT))
}

// expectLetters waits out the longest pause, and compares the distinct letters as offset:deliveries:reason:value.
func (c workQueue) expectLetters(want ...string) {
	c.t.Helper()
	c.Run(3 * env.Second)
	var got []string
	for offset := int64(0); ; {
		data := c.must(&api.FetchRequest{Topic: topic(deadTopic), Offset: offset}).GetFetch().GetBatches()
		if len(data) == 0 {
			break
		}
		first, _, _ := batch.Next(data)
		letters, err := batch.Records(first, batch.NewCodecs())
		if err != nil {
			c.t.Fatal(err)
		}
		for _, l := range letters {
			reason := map[string]string{api.DeadLetterRejected: "rejected", api.DeadLetterExhausted: "exhausted"}
			got = append(got, fmt.Sprintf("%s:%s:%s:%s", l.Header(api.DeadLetterOffsetHeader),
				l.Header(api.DeadLetterDeliveriesHeader), reason[string(l.Header(api.DeadLetterMessageHeader))], l.Value))
		}
		offset = int64(batch.End(first))
	}
	slices.Sort(got)
	got = slices.Compact(got)
	if !slices.Equal(got, want) {
		c.t.Fatalf("the letters are %q, want %q", got, want)
	}
}

func TestEachWayOfGivingUpWritesALetter(t *testing.T) {
	c := newLetterQueue(t, lone)
	c.createDeadTopic()
	c.configure("share.record.lock.duration.ms", "1000")
	c.addValues("fine", "bad", "released", "expired", "closed")
	c.expect(acquireFor("a", 9), "0-4:1")
	c.accept("a", 0, 0)
	c.reject(1, 1)
	c.must(acknowledgeFor("a", 2, 4, api.Acknowledgement_RELEASE))

	c.expect(acquireFor("a", 9), "2-4:2")
	c.must(acknowledgeFor("a", 2, 2, api.Acknowledgement_RELEASE))
	c.must(acknowledgeFor("a", 4, 4, api.Acknowledgement_UNDELIVERED))
	c.expect(acquireFor("b", 9), "4-4:2")
	c.must(&api.AcknowledgeRequest{Topic: topic("t"), Group: "q", Member: "b", ReleaseRest: true})

	c.expectLetters("1:1:rejected:bad", "2:2:exhausted:released", "3:2:exhausted:expired", "4:2:exhausted:closed")
	c.expectLag(5, 0)
}

func TestLettersWaitForTheirTopicAndHoldUpTheQueue(t *testing.T) {
	c := newLetterQueue(t, lone)
	c.configure("share.partition.max.record.locks", "100")
	c.add(100, 1)
	c.expect(acquireFor("a", 100), "0-99:1")
	c.reject(0, 99)
	c.expect(acquireFor("a", 100), "")
	c.expectLag(0, 101)
	if got := c.Nodes[lone].BlockedLetters(); got != 100 {
		t.Errorf("%d letters are blocked, want 100", got)
	}

	c.must(&api.CreateTopicRequest{Name: deadTopic, Partitions: 1})
	c.expectLetters()
	c.must(&api.AlterTopicRequest{Topic: topic(deadTopic), Set: takesLetters})
	c.Run(3 * env.Second)
	c.expectLag(100, 1)
	c.expect(acquireFor("a", 100), "100-100:1")
	if got := c.Nodes[lone].BlockedLetters(); got != 0 {
		t.Errorf("%d letters are still blocked", got)
	}
}

func TestLettersOutliveResetDeletionAndPowerLoss(t *testing.T) {
	c := newLetterQueue(t, three...)
	c.addValues("x", "y", "z")
	c.expect(acquireFor("a", 9), "0-2:1")
	c.reject(0, 2)
	c.must(trim("t", 1).GetDeleteRecords())
	c.must(&api.AlterShareRequest{Topic: topic("t"), Group: "q", Next: 3, Epoch: 1})
	c.must(&api.AlterShareRequest{Topic: topic("t"), Group: "q", Delete: true, Epoch: 2})
	for _, node := range c.nodes {
		c.loseUnsynced(node)
	}
	c.createDeadTopic()
	c.Run(3 * env.Second)
	c.expectLetters("0:1:rejected:", "1:1:rejected:y", "2:1:rejected:z")
}

func TestLettersOutlastTheRebuildOfTheirLog(t *testing.T) {
	log := newCleaningCluster(t)
	c := joinWorkQueue(log.cluster, three...)
	c.configure(api.DeadLetterTopicConfig, deadTopic)
	log.fillTable()
	c.expect(acquireFor("a", 9), "")
	c.add(3)
	c.expect(acquireFor("a", 9), "180-182:1")
	c.reject(181, 181)
	c.Run(env.Second)
	c.killThree()
	c.damageDrawn(prng.New(1))
	if !c.recoverFrom(survivor).Partitions[0].Log.Rebuilt {
		t.Fatal("the log was not rebuilt: the test shows nothing")
	}
	c.nodes = []env.Endpoint{survivor}
	c.must(&api.CreateTopicRequest{Name: deadTopic, Partitions: 1, ReplicationFactor: 1, Configs: takesLetters})
	c.expectLetters("181:1:rejected:")
}

func TestLettersWaitWhileTheirTopicIsDown(t *testing.T) {
	c := newLetterQueue(t, three...)
	c.elect(1, three...)
	c.must(&api.CreateTopicRequest{
		Name: deadTopic, Partitions: 1, Configs: takesLetters, Assignments: []*api.Assignment{{Nodes: []uint64{c.idOfNode("n3:1")}}},
	})
	c.addValues("x", "y")
	c.expect(acquireFor("a", 9), "0-1:1")
	c.Hosts["n3:1"].Crash(disk.Crash{Lose: 100})
	c.nodes = three[:2]
	c.reject(0, 1)
	c.Run(15 * env.Second)
	c.expectLag(0, 2)
	c.expectOneEvent("n1:1", "dead letters cannot be written", 0, `share group "q" has 2 waiting`)

	c.startAgain("n3:1")
	c.nodes = three
	c.Run(3 * env.Second)
	c.expectLetters("0:1:rejected:x", "1:1:rejected:y")
	c.expectLag(2, 0)
}

func TestLetterLeavesOutARecordThatIsTooLarge(t *testing.T) {
	c := newLetterQueue(t, lone)
	c.createDeadTopic(&api.TopicConfig{Name: "max.message.bytes", Value: "400"})
	c.addValues("a", strings.Repeat("b", 300), "c")
	c.expect(acquireFor("a", 9), "0-2:1")
	c.reject(0, 2)
	c.expectLetters("0:1:rejected:a", "1:1:rejected:", "2:1:rejected:c")
}

// The topic's compression enlarges a random record, so that its letter fits only before that.
func TestLetterThatGrowsByCompressionIsWritten(t *testing.T) {
	value := make([]byte, 900_000)
	_, _ = prng.New(1).Read(value)
	written := func(configs ...*api.TopicConfig) int {
		c := newLetterQueue(t, lone)
		c.createDeadTopic(configs...)
		c.addValues(string(value))
		c.expect(acquireFor("a", 1), "0-0:1")
		c.reject(0, 0)
		c.Run(5 * env.Second)
		return len(c.must(&api.FetchRequest{Topic: topic(deadTopic)}).GetFetch().GetBatches())
	}
	snappy := &api.TopicConfig{Name: "compression.type", Value: "snappy"}
	plain := written()
	if written(snappy, &api.TopicConfig{Name: "max.message.bytes", Value: fmt.Sprint(plain)}) == 0 {
		t.Error("the letter is not written")
	}
}

// Both letters are exactly as large as the topic's limit. Compression enlarges the first and shrinks the second, so only
// the first has to go without its record.
func TestRefusedLetterCostsNoOtherItsCopy(t *testing.T) {
	random := make([]byte, 900_000)
	_, _ = prng.New(1).Read(random)
	regular := strings.Repeat("x", len(random))

	trial := newLetterQueue(t, lone)
	trial.createDeadTopic()
	trial.addValues(regular)
	trial.expect(acquireFor("a", 1), "0-0:1")
	trial.reject(0, 0)
	trial.Run(3 * env.Second)
	limit := len(trial.must(&api.FetchRequest{Topic: topic(deadTopic)}).GetFetch().GetBatches())

	c := newLetterQueue(t, lone)
	c.createDeadTopic(
		&api.TopicConfig{Name: "compression.type", Value: "snappy"},
		&api.TopicConfig{Name: "max.message.bytes", Value: fmt.Sprint(limit)},
	)
	c.addValues(string(random))
	c.expect(acquireFor("a", 1), "0-0:1")
	c.addValues(regular)
	c.expect(acquireFor("a", 1), "1-1:1")
	c.reject(0, 1)
	c.expectLetters("0:1:rejected:", "1:1:rejected:"+regular)
}

// The letters have 900 KB, and need several times the usual patience of a call to cross links of 2 Mbit/s.
func TestLettersCrossSlowLinksOnce(t *testing.T) {
	const bytes, uplink = 900_000, 500_000
	for name, count := range map[string]int{"many small ones": 90, "one large one": 1} {
		t.Run(name, func(t *testing.T) {
			c := newLetterQueue(t, three...)
			c.createDeadTopic()
			c.addValues(slices.Repeat([]string{strings.Repeat("x", bytes/count)}, count)...)
			c.expect(acquireFor("a", 100), fmt.Sprintf("0-%d:1", count-1))
			c.Run(10 * env.Second)
			for _, node := range three {
				c.Hosts[node].LimitUplink(uplink)
			}
			c.reject(0, int64(count-1))

			longestQueue := int64(0)
			for range 200 {
				c.Run(100 * env.Millisecond)
				for _, node := range three {
					longestQueue = max(longestQueue, c.Hosts[node].QueuedForPeers())
				}
			}
			c.expectLag(int64(count), 0)
			if got := c.must(&api.FetchRequest{Topic: topic(deadTopic)}).GetFetch().GetHighWatermark(); got != int64(count) {
				t.Errorf("the dead-letter topic has %d letters, want %d", got, count)
			}
			if count > 1 && longestQueue > uplink/2 {
				t.Errorf("heartbeats have waited behind %d bytes", longestQueue)
			}
		})
	}
}

func TestLetterLeavesOutARecordThatIsCompactedAway(t *testing.T) {
	log := newCleaningCluster(t)
	c := joinWorkQueue(log.cluster, three...)
	c.configure(api.DeadLetterTopicConfig, deadTopic)
	c.configure("errors.deadletterqueue.copy.record.enable", "true")
	c.expect(acquireFor("a", 9), "")
	log.update("a=1 b=1 c=1")
	c.expect(acquireFor("a", 9), "0-2:1")
	c.reject(0, 2)
	log.update("a=2 c=2")
	c.setConfig("cleanup.policy", "compact")
	log.expectLog(5, "1:b=1 3:a=2 4:c=2")
	c.createDeadTopic()
	c.expectLetters("0:1:rejected:", "1:1:rejected:1", "2:1:rejected:")
}

func TestLettersAreDroppedWithTheirConfig(t *testing.T) {
	c := newLetterQueue(t, lone)
	c.add(3)
	c.expect(acquireFor("a", 9), "0-2:1")
	c.reject(0, 1)
	c.configure(api.DeadLetterTopicConfig, "")
	c.Run(3 * env.Second)
	c.expectLag(2, 1)

	c.expectOneEvent(lone, "share group dropped records", 0, `share group "q" has given up offsets 0-1, and has no dead-letter topic`)

	// From now on, only a record that is out of deliveries counts as dropped.
	c.reject(2, 2)
	c.expectLag(3, 0)
	c.expectDropped(lone, 2)
}

func (c workQueue) expectDropped(node env.Endpoint, want uint64) {
	c.t.Helper()
	for _, count := range c.Nodes[node].ShareCounts() {
		if count.Action == "drop" && count.Records != want {
			c.t.Errorf("%d records count as dropped, want %d", count.Records, want)
		}
	}
}

// The followers get the entry that drops the record, but the leader never learns of its commit.
func TestDroppedRecordIsLoggedByALeaderThatFails(t *testing.T) {
	c := newWorkQueue(t, three...)
	c.elect(1, three...)
	c.configure("share.delivery.count.limit", "2")
	c.add(1)
	c.expect(acquireFor("a", 9), "0-0:1")
	c.must(acknowledgeFor("a", 0, 0, api.Acknowledgement_RELEASE))
	c.expect(acquireFor("a", 9), "0-0:2")

	c.World.StartFault(1, netsim.Fault{Sides: [][]string{{"n2:1", "n3:1"}, {"n1:1"}}, OneWay: true, Cut: true})
	c.post("n1:1", api.NewRequest(acknowledgeFor("a", 0, 0, api.Acknowledgement_RELEASE)))
	c.Run(100 * env.Millisecond)
	c.expectDropped("n1:1", 1)
	c.Hosts["n1:1"].Kill()
	c.nodes = three[1:]

	c.Run(5 * env.Second)
	c.expectLag(1, 0)
	c.expectOneEvent("n1:1", "share group dropped records", 0, `"q" has given up offset 0,`)
}

func TestCreatedLetterTopicIsNotCompactedByDefault(t *testing.T) {
	c := newLetterQueue(t, lone)
	c.addValues("x")
	c.expect(acquireFor("a", 9), "0-0:1")
	c.must(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: "cleanup.policy", Value: "delete"}}})
	c.must(&api.AlterSettingsRequest{Set: []*api.TopicConfig{
		{Name: "log.cleanup.policy", Value: "compact"},
		{Name: "errors.deadletterqueue.auto.create.topics.enable", Value: "true"},
	}})
	c.reject(0, 0)
	c.Run(3 * env.Second)
	c.expectLetters("0:1:rejected:x")
}

func TestLettersAreLoggedWhenTheirSourceIsDeleted(t *testing.T) {
	c := newLetterQueue(t, three...)
	c.add(3)
	c.expect(acquireFor("a", 9), "0-2:1")
	c.reject(0, 1)
	c.Run(env.Second)
	c.must(&api.DeleteTopicRequest{Topic: topic("t")})
	c.Run(3 * env.Second)

	for _, node := range three {
		c.expectOneEvent(node, "share group dropped records", 0, `"q" has given up offsets 0-1, and the source topic was deleted`)
	}
}

func TestDroppedRecordsAreLoggedOrCounted(t *testing.T) {
	c := newWorkQueue(t, lone)
	c.configure("share.delivery.count.limit", "2")
	c.add(130)
	c.expect(acquireFor("a", 500), "0-129:1")
	c.must(acknowledgeFor("a", 0, 129, api.Acknowledgement_RELEASE))
	c.expect(acquireFor("a", 500), "0-129:2")
	for offset := range int64(130) {
		c.post(lone, api.NewRequest(acknowledgeFor("a", offset, offset, api.Acknowledgement_RELEASE)))
	}
	c.Run(11 * env.Second)

	lines := c.says(lone, "share group dropped records", 0)
	if len(lines) != 101 || !strings.Contains(lines[7], `"q" has given up offset 7,`) || !strings.HasPrefix(lines[100], "30 more") {
		t.Errorf("the log has %d lines: %q", len(lines), lines)
	}
}
