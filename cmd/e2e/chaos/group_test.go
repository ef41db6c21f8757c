package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// A consumer group of six processes reads twelve partitions under load. Meanwhile, members and
// nodes are killed, stopped and frozen. Every acknowledged record is processed, and committed
// offsets never go back. A record is processed again only after a crash, a lost partition or a
// failed commit. REPRISE_TEST_SECONDS=60 extends the faults to a minute.
func TestGroup(t *testing.T) {
	const members, partitions, shortest = 6, 12, 10 * time.Second
	g := newGroupRun(t, "flock", members, partitions)
	faults := []func(){g.killMemberAndCoordinator, g.stopMember, g.freezeMember, g.killMembers, g.killMemberAndLeader}
	count := 0
	for lasts := testTime(t, shortest); count < len(faults) || time.Since(g.begun) < lasts; count++ {
		g.measure(faults[count%len(faults)])
	}
	g.load.stop()
	t.Logf("%d rounds of faults in %v of load", count, time.Since(g.begun).Round(time.Millisecond))
	g.awaitDrained()
	g.endMembers()
	g.judgeMembers()
	g.load.judge(enoughOperations)
}

// testTime returns how long a test injects faults: REPRISE_TEST_SECONDS, or the given duration if
// that is unset.
func testTime(t *testing.T, shortest time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv("REPRISE_TEST_SECONDS")
	if text == "" {
		return shortest
	}
	seconds, err := strconv.Atoi(text)
	if err != nil || seconds < 1 {
		t.Fatalf("REPRISE_TEST_SECONDS=%q is no number of seconds", text)
	}
	return time.Duration(seconds) * time.Second
}

// memberSession is short, so that a killed member is noticed soon.
const memberSession = 4 * time.Second

// groupRun is a consumer group under load.
type groupRun struct {
	*chaos
	group      string
	topicID    uint64
	partitions int
	folder     string
	// members holds the running member processes.
	members []*life
	// lives holds every member process that was ever started.
	lives []*life
	// onlooker repeatedly reads the committed offsets.
	onlooker    *client.Client
	stopLooking func()
}

func newGroupRun(t *testing.T, group string, members, partitions int) *groupRun {
	t.Helper()
	c := newCluster(t, 3)
	const topic = "flow"
	l := startLoad(c, loadPlan{topic: topic, producers: partitions, partitions: partitions, period: 20 * time.Millisecond})
	g := &groupRun{
		chaos: &chaos{cluster: c, load: l, topic: topic}, group: group,
		topicID: c.Metadata(topic).Topics[0].Id, partitions: partitions, folder: t.TempDir(), members: make([]*life, members),
	}
	t.Cleanup(g.explainMembers)
	g.onlooker = l.newClient()
	for place := range members {
		g.begin(place)
	}
	g.awaitSettled(time.Now(), members)
	g.lookOn()
	g.begun = time.Now()
	return g
}

// explainMembers logs the last output of the members if the test failed.
func (g *groupRun) explainMembers() {
	const bytes = 2000
	if !g.T.Failed() {
		return
	}
	for i, l := range g.lives {
		text := l.Printed()
		g.T.Logf("life %d of a member, crashed %t, said last:\n%s", i, l.crashed, text[max(0, len(text)-bytes):])
	}
}

// begin starts a member process, and stores it as members[place]. The member in the last place is
// static: it has an instance id, like Kafka's group.instance.ID.
func (g *groupRun) begin(place int) {
	g.T.Helper()
	plan := memberPlan{Bootstrap: g.Addresses(), Group: g.group, Topic: g.topic, Session: memberSession, Begun: g.load.zero}
	if place == len(g.members)-1 {
		plan.Instance = "static"
	}
	g.members[place] = beginLife(g.T, g.folder, len(g.lives), plan)
	g.lives = append(g.lives, g.members[place])
}

// awaitSettled waits until the group has a given number of members, and has committed offsets up to
// the current end of every partition.
func (g *groupRun) awaitSettled(since time.Time, members int) {
	g.T.Helper()
	ends := g.ends()
	processtest.Await(g.T, "a group that reads all partitions", func() error { return g.checkCommitted(ends) })
	working := time.Since(since)
	processtest.Await(g.T, fmt.Sprintf("%d members", members), func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		d, err := g.Client.DescribeGroup(ctx, g.group)
		if err == nil && len(d.Members) != members {
			err = fmt.Errorf("there are %d", len(d.Members))
		}
		return err
	})
	g.what += fmt.Sprintf("; all is read again after %d ms, and whole after %d ms", working.Milliseconds(), time.Since(since).Milliseconds())
}

// ends returns the current end offset of every partition.
func (g *groupRun) ends() (list []int64) {
	g.T.Helper()
	for i := range g.partitions {
		processtest.Await(g.T, fmt.Sprintf("the end of partition %d", i), func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			end, err := g.Client.ListOffsets(ctx, g.topic, int32(i), api.OffsetSpec_LATEST)
			if err == nil {
				list = append(list, end)
			}
			return err
		})
	}
	return list
}

// checkCommitted returns an error if the group has not committed up to the given end of each
// partition.
func (g *groupRun) checkCommitted(ends []int64) error {
	for i, end := range ends {
		at, err := g.committed(context.Background(), i)
		if err == nil && at < end {
			err = fmt.Errorf("partition %d: committed %d of %d", i, at, end)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lookOn polls the group's committed offsets in the background, until g.stopLooking is called.
func (g *groupRun) lookOn() {
	ctx, stop := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	g.stopLooking = func() { stop(); ended.Wait() }
	g.T.Cleanup(g.stopLooking)
	ended.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			// Ignore errors. The answers go into the history, where the checker judges them.
			_, _ = g.committed(ctx, i%g.partitions)
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// committed returns the group's committed offset in a partition.
func (g *groupRun) committed(ctx context.Context, partition int) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, processtest.Patience/2)
	defer cancel()
	list, err := g.onlooker.FetchOffsets(ctx, g.group, &api.GroupPartition{TopicId: g.topicID, Topic: g.topic, Partition: int32(partition)})
	if err != nil {
		return 0, err
	}
	return list[0].GetOffset(), nil
}

// coordinator returns the node that coordinates the group.
func (g *groupRun) coordinator() *processtest.Node {
	g.T.Helper()
	shards := len(g.Metadata(api.GroupsTopic).Topics[0].Partitions)
	return g.leader(api.GroupsTopic, int(api.GroupShard(g.group, shards)))
}

func (g *groupRun) killMemberAndCoordinator() {
	g.T.Helper()
	place := rand.IntN(len(g.members))
	g.members[place].crash()
	victim := g.coordinator()
	begun := time.Now()
	g.crash(victim)
	g.begin(place)
	g.what = fmt.Sprintf("kill -9 of member %d and of coordinator %d", place, victim.ID)
	g.awaitSettled(begun, len(g.members))
}

func (g *groupRun) killMemberAndLeader() {
	g.T.Helper()
	place := rand.IntN(len(g.members))
	g.members[place].crash()
	g.begin(place)
	begun := time.Now()
	g.killLeader()
	g.what = fmt.Sprintf("kill -9 of member %d, %s", place, g.what)
	g.awaitSettled(begun, len(g.members))
}

// killMembers kills two members, one of them the static one, and restarts them.
func (g *groupRun) killMembers() {
	g.T.Helper()
	begun, static, other := time.Now(), len(g.members)-1, rand.IntN(len(g.members)-1)
	g.members[static].crash()
	g.members[other].crash()
	g.begin(static)
	g.begin(other)
	g.what = fmt.Sprintf("kill -9 of members %d and %d", static, other)
	g.awaitSettled(begun, len(g.members))
}

// stopMember makes a member leave the group properly, and starts another in its place.
func (g *groupRun) stopMember() {
	g.T.Helper()
	begun, place := time.Now(), rand.IntN(len(g.members)-1)
	if code := g.members[place].Terminate(); code != 0 {
		g.T.Errorf("member %d ended with exit code %d after SIGTERM:\n%s", place, code, g.members[place].Printed())
	}
	g.begin(place)
	g.what = fmt.Sprintf("clean stop of member %d", place)
	g.awaitSettled(begun, len(g.members))
}

// freezeMember freezes a member for longer than its session.
func (g *groupRun) freezeMember() {
	g.T.Helper()
	begun, place := time.Now(), rand.IntN(len(g.members)-1)
	g.members[place].Signal(syscall.SIGSTOP)
	g.awaitSettled(begun, len(g.members)-1)
	g.members[place].Signal(syscall.SIGCONT)
	g.what = fmt.Sprintf("member %d frozen for %d ms", place, time.Since(begun).Milliseconds())
	g.awaitSettled(time.Now(), len(g.members))
}

// awaitDrained waits until the group has committed offsets up to the end of every partition.
func (g *groupRun) awaitDrained() {
	g.T.Helper()
	g.stopLooking()
	begun := time.Now()
	ends := g.ends()
	processtest.Await(g.T, "the group has processed everything", func() error { return g.checkCommitted(ends) })
	g.T.Logf("the group has caught up %v after the load", time.Since(begun).Round(time.Millisecond))
}

// endMembers stops every member; all but the static one leave the group.
func (g *groupRun) endMembers() {
	g.T.Helper()
	begun := time.Now()
	defer func() { g.T.Logf("the members end in %v", time.Since(begun).Round(time.Millisecond)) }()
	for place, m := range g.members {
		if code := m.Terminate(); code != 0 {
			g.T.Errorf("member %d ended with exit code %d after SIGTERM:\n%s", place, code, m.Printed())
		}
	}
}

// judgeMembers adds the members' histories to the load's. It checks that every acknowledged
// record was processed, and was redelivered only after a crash, a lost partition or a failed
// commit.
func (g *groupRun) judgeMembers() {
	g.T.Helper()
	processed, shared := map[recordAt]histories.Value{}, newHandings()
	for _, l := range g.lives {
		h, err := l.history()
		if err != nil {
			g.T.Fatalf("%s: %v", filepath.Base(l.plan.Events), err)
		}
		g.load.parts = append(g.load.parts, h)
		shared.add(l, h)
		records, err := l.processed()
		if err != nil {
			g.T.Fatal(err)
		}
		for at, value := range records {
			processed[at] = value
		}
	}
	missing := 0
	for _, a := range g.load.acked {
		if value, ok := processed[recordAt{a.partition, a.offset}]; !ok || value != a.value {
			if missing++; missing <= 5 {
				g.T.Errorf("value %d at %d/%d is acknowledged and was not processed: there is %d (%t)", a.value, a.partition, a.offset, value, ok)
			}
		}
	}
	shared.judge(g.T)
	g.T.Logf("%d lives of members processed %d records, %d of those acknowledged are missing; %v", len(g.lives), len(processed), missing, shared)
}
