package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// compactionView is an api.CompactionStatus in the JSON of 'topic describe' and 'cluster status'.
type compactionView struct {
	CleanOffset int64  `json:"clean_offset"`
	CleanBytes  int64  `json:"clean_bytes"`
	DirtyBytes  int64  `json:"dirty_bytes"`
	PassOffset  int64  `json:"pass_offset"`
	PassEnd     int64  `json:"pass_end"`
	Stalled     string `json:"stalled,omitempty"`
}

func viewCompaction(s *api.CompactionStatus) *compactionView {
	if s == nil {
		return nil
	}
	return &compactionView{
		CleanOffset: s.CleanOffset, CleanBytes: s.CleanBytes, DirtyBytes: s.DirtyBytes,
		PassOffset: s.PassOffset, PassEnd: s.PassEnd, Stalled: s.Stalled,
	}
}

// pass says what the cleaner is doing.
func (c *compactionView) pass() string {
	switch {
	case c.Stalled != "":
		return "stalled: " + c.Stalled
	case c.PassEnd > 0:
		return fmt.Sprintf("at %d of %d", c.PassOffset, c.PassEnd)
	}
	return "none"
}

func (t *topicView) isCompacted() bool {
	return slices.ContainsFunc(t.Configs, func(c configView) bool {
		return c.Name == "cleanup.policy" && strings.Contains(c.Value, "compact")
	})
}

// askCompaction asks the leaders how much they have cleaned. m is the topic's metadata. A failure
// leaves the figures unknown, because who may describe a topic need not be allowed to describe nodes.
func (t *topicView) askCompaction(ctx context.Context, cl *client.Client, m *api.MetadataResponse) {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	led := map[uint64]map[uint64]*partitionView{} // by leader and raft group
	for i, info := range m.Topics[0].Partitions {
		p := &t.Partitions[i]
		if led[p.Leader] == nil {
			led[p.Leader] = map[uint64]*partitionView{}
		}
		led[p.Leader][info.Group] = p
	}
	ask := func(node *api.NodeInfo) {
		d, _ := cl.DescribeNode(ctx, node.Address)
		for _, g := range d.GetGroups() {
			if p := led[node.Id][g.Group]; p != nil {
				p.Compaction = viewCompaction(g.Compaction)
			}
		}
	}
	var wg sync.WaitGroup
	for _, node := range m.Nodes {
		if led[node.Id] != nil {
			wg.Go(func() { ask(node) })
		}
	}
	wg.Wait()
}

func (t *topicView) compactionTable(out io.Writer) error {
	if !slices.ContainsFunc(t.Partitions, func(p partitionView) bool { return p.Compaction != nil }) {
		_, err := fmt.Fprintf(out, "\nno leader reports on compaction; that needs cluster level %d, and permission to describe the cluster\n", api.CompactionLevel)
		return err
	}
	fmt.Fprintln(out)
	table := newTable(out, "PARTITION", "CLEANED BELOW", "CLEAN BYTES", "DIRTY BYTES", "PASS")
	for _, p := range t.Partitions {
		if c := p.Compaction; c != nil {
			table.row(p.Partition, c.CleanOffset, c.CleanBytes, c.DirtyBytes, c.pass())
		} else {
			table.row(p.Partition, "?", "?", "?", "?")
		}
	}
	return table.Flush()
}

// judgeCompaction reports the partitions whose pass cannot go on.
func (v *clusterView) judgeCompaction(worsen func(health, string, ...any)) {
	var stalled []string
	for _, p := range v.Partitions {
		if c := p.Compaction; c != nil && c.Stalled != "" {
			stalled = append(stalled, fmt.Sprintf("%s/%d (%s)", p.Topic, p.Partition, c.Stalled))
		}
	}
	if len(stalled) == 0 {
		return
	}
	worsen(degraded, "compaction is stalled in %d of %d partitions: %s", len(stalled), len(v.Partitions), firstOf(stalled))
	if v.Works == everythingWorks {
		v.Works = "everything but the compaction of these partitions, whose logs keep growing"
	}
}
