package soak

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// nodes is one more than a partition has replicas, so that a replica can move.
const nodes = 4

// cluster is the nodes, and what an operator does to them. The node at index i has the id i+1.
type cluster struct {
	*processtest.Cluster
	monitors map[*processtest.Node]string
	// profiler is where the first node serves pprof.
	profiler              string
	kills, moves, backups int
}

func newCluster(t *testing.T) *cluster {
	setup := processtest.Setup{Command: []string{"--timeout", processtest.Patience.String()}}
	c := &cluster{Cluster: processtest.PrepareCluster(t, nodes, setup)}
	c.monitors, c.profiler = map[*processtest.Node]string{}, processtest.FreeAddress(t)
	flags := []string{"--init", "--pprof", c.profiler}
	for _, n := range c.Nodes {
		c.monitors[n] = processtest.FreeAddress(t)
		c.Serve(n, append(flags, "--monitor", c.monitors[n])...)
		flags = []string{"--join", c.Nodes[0].Address}
	}
	for _, n := range c.Nodes {
		c.awaitReady(n)
	}
	for _, info := range c.Metadata().Nodes {
		c.Nodes[slices.Index(c.Addresses(), info.Address)].ID = info.Id
	}
	slices.SortFunc(c.Nodes, func(a, b *processtest.Node) int { return cmp.Compare(a.ID, b.ID) })
	c.AwaitMetaVoters(3)
	return c
}

func (c *cluster) awaitReady(n *processtest.Node) {
	c.Await(n.Address+" is ready", func() error { return processtest.Probe(c.monitors[n], "/readyz", "") })
}

// kill kills and restarts a node. It spares the first one, because a restart would hide a leak.
func (c *cluster) kill(turn int) {
	n, downTime := c.Nodes[1+turn%(nodes-1)], time.Duration(1+turn%4)*time.Second
	n.Process.Kill()
	time.Sleep(downTime)
	c.Serve(n, "--monitor", c.monitors[n])
	c.awaitReady(n)
	c.kills++
}

// move moves a replica away and back, so that each node has the same load throughout the run.
func (c *cluster) move(turn int) {
	topic, visit := topics[turn%len(topics)], turn/len(topics)
	number := visit % partitionsPerTopic
	replicas := c.Metadata(topic).Topics[0].Partitions[number].Replicas
	free := slices.IndexFunc(c.Nodes, func(n *processtest.Node) bool {
		return !slices.ContainsFunc(replicas, func(r *api.ReplicaInfo) bool { return r.Node == n.ID })
	})
	from, to := replicas[visit%len(replicas)].Node, c.Nodes[free].ID
	for range 2 {
		c.Command("cluster", "move", "--topic", topic, "--partition", fmt.Sprint(number), "--from", fmt.Sprint(from), "--to", fmt.Sprint(to))
		from, to = to, from
		c.moves++
	}
}

// backUp adds to a backup and verifies it. It sometimes starts over, because the backup of a compacted
// topic grows with each run. After a failure the soak goes on, because no other check needs the backup.
func (c *cluster) backUp(turn int) {
	const runsPerFolder = 3
	folder := filepath.Join(c.Folder, "backup")
	if turn%runsPerFolder == 0 {
		c.must(os.RemoveAll(folder))
	}
	result := c.Attempt("backup", folder, "--keep-deleted", "0", "--transaction-wait", processtest.Patience.String())
	if result.Code == 0 {
		result = c.Attempt("backup", folder, "--verify")
	}
	if result.Code != 0 {
		c.T.Errorf("backup %d: exit code %d\n%s%s", turn+1, result.Code, result.Output, result.Errors)
		return
	}
	c.backups++
}

// read reads a whole partition. It starts over if retention overtakes it.
func (c *cluster) read(p *partition) (all reading) {
	ctx, cancel := context.WithTimeout(c.T.Context(), processtest.Patience)
	defer cancel()
	c.Await("a full read of "+p.String(), func() error {
		next, err := c.Client.ListOffsets(ctx, p.topic, p.number, api.OffsetSpec_EARLIEST)
		if err != nil {
			return err
		}
		for all = (reading{start: api.Offset(next)}); ; {
			got, err := c.Client.Fetch(ctx, p.topic, p.number, next, client.FetchOptions{})
			if err != nil {
				return err
			}
			if all.stable = api.Offset(got.HighWatermark); len(got.Messages) == 0 {
				return nil
			}
			for _, m := range got.Messages {
				all.records = append(all.records, parse(m))
				next = int64(m.Offset) + 1
			}
		}
	})
	return all
}

func parse(m client.Message) record {
	payload := m.Value
	if payload == nil && len(m.Headers) > 0 {
		payload = m.Headers[0].Value
	}
	key, _ := strconv.Atoi(string(m.Key)) // 0 stands for no key
	return record{histories.ParsePayload(m.Offset, payload), histories.Key(key), m.Value == nil}
}

// awaitProgress waits until the group's commits, the reader with sessions, and retention or compaction
// have passed the end that each partition had at the previous call.
func (c *cluster) awaitProgress(l *load) {
	for _, p := range l.partitions {
		mark := int64(p.progressMark)
		p.progressMark = p.end
		passes := func(offset int64, err error) error {
			if err == nil && offset <= mark {
				return fmt.Errorf("offset %d is not above %d", offset, mark)
			}
			return err
		}
		c.Await("a commit in "+p.String(), func() error { return passes(c.committed(p)) })
		if p.topic != stream {
			c.Await("a fetch session has read "+p.String(), func() error { return passes(l.sessions.position(p), nil) })
		}
		if p.topic == table {
			c.AwaitCleaned(p.topic, int(p.number), mark+1)
			continue
		}
		c.Await("retention in "+p.String(), func() error {
			return passes(c.Client.ListOffsets(c.T.Context(), p.topic, p.number, api.OffsetSpec_EARLIEST))
		})
	}
}

func (c *cluster) committed(p *partition) (int64, error) {
	asked := &api.GroupPartition{TopicId: c.Metadata(p.topic).Topics[0].Id, Topic: p.topic, Partition: p.number}
	offsets, err := c.Client.FetchOffsets(c.T.Context(), group, asked)
	if err != nil {
		return 0, err
	}
	return offsets[0].GetOffset(), nil
}

func (c *cluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}
