package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// expiring is the value of every record in the topic "brief".
const expiring = "a record that expires"

// configRefused matches the refusal of a new config by a meta leader of today's release, or of an old
// one.
var configRefused = regexp.MustCompile(`INVALID_CONFIG: .*(needs cluster level|there is no config)`)

// These commands need cluster level 12.
var (
	allowGroup      = []string{"acl", "add", "--principal", "Group:shop", "--operation", "read", "--topic", "orders"}
	sendDeadLetters = []string{"group", "config", "workers", "--set", "errors.deadletterqueue.topic.name=dlq.workers"}
)

// newFeatures asks a cluster for what cluster levels 3 to 6 and 12 bring. Old nodes cannot apply these log
// entries, so the cluster must not write them while such a node remains.
type newFeatures struct {
	c   *cluster
	old *release
	// topic has three replicas, and is in use.
	topic string
}

func prepareFeatures(c *cluster, old *release, topic string) newFeatures {
	c.T.Helper()
	c.run(old, "topic", "create", "brief", "--config", "retention.ms=100")
	c.run(old, "topic", "create", "atomic")
	fillPrices(c, old)
	return newFeatures{c, old, topic}
}

// expectHeldBack checks a cluster with an old node. Today's commands change meta without their
// tokens, and records expire without an entry that rolls their segment. Either entry would stop the
// old node.
func (f newFeatures) expectHeldBack() {
	c := f.c
	c.T.Helper()
	c.run(today, "topic", "create", "passing")
	c.run(today, "topic", "delete", "passing")
	c.run(today, "produce", "--topic", "brief", expiring)
	if f.old == latest { // it has the features below
		return
	}
	if out := c.Attempt(allowGroup...); out.Code == 0 || !strings.Contains(out.Errors, "INVALID_REQUEST") {
		c.T.Errorf("an ACL for a group beside an old node: %+v", out)
	}
	if out := c.Attempt(sendDeadLetters...); out.Code == 0 {
		c.T.Errorf("a dead-letter topic beside an old node: %+v", out)
	}
	for _, config := range []string{"replication.factor=2", "cleanup.policy=compact"} {
		if out := c.Attempt("topic", "config", f.topic, "--set", config); out.Code == 0 || !configRefused.MatchString(out.Errors) {
			c.T.Errorf("%s beside an old node: %+v", config, out)
		}
	}
	if out := f.transact("refused"); out.Code == 0 || !strings.Contains(out.Errors, "cluster level 5") {
		c.T.Errorf("a transaction beside an old node: %+v", out)
	}
}

func (f newFeatures) transact(value string) processtest.Outcome {
	return f.c.Attempt("produce", "--topic", "atomic", "--transactional-id", "writer", value)
}

// awaitExpiry waits until the topic "brief" has no record left.
func (f newFeatures) awaitExpiry() {
	f.c.T.Helper()
	f.c.Await("the expiry of all records", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), processtest.Patience/4)
		defer cancel()
		start, err := f.c.Client.ListOffsets(ctx, "brief", 0, api.OffsetSpec_EARLIEST)
		if err != nil {
			return err
		}
		if end, err := f.c.Client.ListOffsets(ctx, "brief", 0, api.OffsetSpec_LATEST); err != nil || start != end {
			return fmt.Errorf("the log is from %d to %d, %v", start, end, err)
		}
		return nil
	})
}

// expectWorking checks a cluster whose level has risen. The topic loses a replica and gains one, and
// the records that expired beside old nodes leave the disks. A topic of the old release takes a
// transaction, and has nothing of those that were refused. Another one is compacted.
func (f newFeatures) expectWorking() {
	c := f.c
	c.T.Helper()
	if out := f.transact("committed"); out.Code != 0 {
		c.T.Fatalf("a transaction after the upgrade: %+v", out)
	}
	if out := c.run(f.old, "consume", "--topic", "atomic", "--partition", "0", "--from", "earliest", "--max", "1"); out != "committed\n" {
		c.T.Errorf("the old release reads %q of the transactions", out)
	}
	c.run(today, allowGroup...)
	c.run(today, sendDeadLetters...)
	compactPrices(c)
	expectPrices(c, f.old)
	for _, factor := range []int{2, 3} {
		c.run(today, "topic", "config", f.topic, "--set", fmt.Sprint("replication.factor=", factor))
		c.Await(fmt.Sprint(factor, " replicas"), func() error { return f.hasReplicas(factor) })
	}
	for _, n := range c.Nodes {
		c.Await("the removal of expired records", func() error {
			if paths := segmentsWith(n, expiring); len(paths) > 0 {
				return fmt.Errorf("%v has them in %v", n, paths)
			}
			return nil
		})
	}
}

func (f newFeatures) hasReplicas(count int) error {
	m, err := f.c.Look(f.topic)
	if err != nil {
		return err
	}
	for _, p := range m.Topics[0].Partitions {
		if len(p.Replicas) != count || slices.ContainsFunc(p.Replicas, func(r *api.ReplicaInfo) bool { return r.Adding || r.Removing }) {
			return fmt.Errorf("a partition has %v", p.Replicas)
		}
	}
	return nil
}

// segmentsWith lists the segment files of a running node that contain a text.
func segmentsWith(n *processtest.Node, text string) []string {
	paths, _ := filepath.Glob(filepath.Join(n.Data, "groups", "*", "*", "*.seg"))
	return slices.DeleteFunc(paths, func(path string) bool {
		data, _ := os.ReadFile(path) // the node may have removed the file meanwhile
		return !strings.Contains(string(data), text)
	})
}
