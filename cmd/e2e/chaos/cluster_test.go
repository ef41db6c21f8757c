// Package chaos tests clusters of real processes under faults: nodes and members of consumer groups
// are killed, stopped, frozen and replaced, mostly under load.
package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestMain(m *testing.M) {
	if plan := os.Getenv(memberVariable); plan != "" {
		os.Exit(beMember(plan))
	}
	os.Exit(processtest.Main(m))
}

// cluster is a cluster of the working tree's release.
type cluster struct{ *processtest.Cluster }

// newCluster starts a cluster. flags are for the node that founds it.
func newCluster(t *testing.T, nodes int, flags ...string) *cluster {
	t.Helper()
	return &cluster{processtest.NewCluster(t, nodes, processtest.Setup{Founder: flags})}
}

// node returns a member by its id.
func (c *cluster) node(id uint64) *processtest.Node {
	c.T.Helper()
	i := slices.IndexFunc(c.Nodes, func(n *processtest.Node) bool { return n.ID == id })
	if i < 0 {
		c.T.Fatalf("no node %d among %v", id, c.Addresses())
	}
	return c.Nodes[i]
}

// leader waits until a partition has a leader, and returns it.
func (c *cluster) leader(topic string, partition int) (leader *processtest.Node) {
	c.T.Helper()
	processtest.Await(c.T, "a leader", func() error {
		m, err := c.Look(topic)
		if err != nil {
			return err
		}
		id := m.Topics[0].Partitions[partition].Leader
		i := slices.IndexFunc(c.Nodes, func(n *processtest.Node) bool { return n.ID == id })
		if i < 0 {
			return fmt.Errorf("it is node %d", id)
		}
		leader = c.Nodes[i]
		return nil
	})
	return leader
}

// ledBy lists the partitions of a topic that a node leads.
func (c *cluster) ledBy(n *processtest.Node, topic string) (list []int) {
	c.T.Helper()
	for i, p := range c.Metadata(topic).Topics[0].Partitions {
		if p.Leader == n.ID {
			list = append(list, i)
		}
	}
	return list
}

// segments reads a node's segment files of a raft group, and returns their contents by file name.
func (c *cluster) segments(n *processtest.Node, group uint64) map[string]string {
	c.T.Helper()
	paths, err := filepath.Glob(filepath.Join(n.Data, "groups", strconv.FormatUint(group, 10), "*", "*.seg"))
	if err != nil {
		c.T.Fatal(err)
	}
	files := make(map[string]string)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if os.IsNotExist(err) {
			continue // deleted meanwhile
		}
		if err != nil {
			c.T.Fatal(err)
		}
		files[filepath.Base(path)] = string(data)
	}
	return files
}

// awaitSameSegments waits until the segment files of a raft group that both nodes have are
// identical. least is the minimum number of such files.
func (c *cluster) awaitSameSegments(a, b *processtest.Node, group uint64, least int) {
	c.T.Helper()
	processtest.Await(c.T, fmt.Sprintf("nodes %d and %d hold the same bytes of group %d", a.ID, b.ID, group), func() error {
		theirs, both := c.segments(b, group), 0
		for name, data := range c.segments(a, group) {
			other, ok := theirs[name]
			if !ok {
				continue
			}
			if both++; data != other {
				return fmt.Errorf("%s differs: %d and %d bytes", name, len(data), len(other))
			}
		}
		if both < least {
			return fmt.Errorf("they share %d files", both)
		}
		return nil
	})
}
