package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// One node runs a different release from the other two, so all data that it receives crosses
// releases. That node repairs a lost segment. Later it falls behind the log start, and copies the
// log. The cluster has enough partitions for nodes of the current release to make idle ones
// quiescent.
func TestRepairAndCopyBetweenReleases(t *testing.T) {
	withEachEarlier(t, repairAndCopy, fourth, latest)
}

func repairAndCopy(t *testing.T, old *release) {
	for _, pair := range [][2]*release{{old, today}, {today, old}} {
		one, others := pair[0], pair[1]
		t.Run(fmt.Sprintf("%s from %s", one, others), func(t *testing.T) {
			c := newCluster(t, old, processtest.Setup{Founder: []string{"--segment-bytes", "65536"}})
			c.run(old, "topic", "create", "lines")
			c.run(old, "topic", "create", "idle", "--partitions", "70")
			for i, r := range []*release{one, others, others} {
				c.replace(c.Nodes[i], r, syscall.SIGTERM)
			}
			n := c.Nodes[0]

			// Deleting records forces a checkpoint. So the node cannot rebuild the segment that is
			// removed below from its journal.
			c.fillSegments(others, 4)
			c.dropRecords(others, 1, 3, n)
			n.Process.End(syscall.SIGKILL)
			if err := os.Remove(segmentsOfLines(n)[1]); err != nil {
				t.Fatal(err)
			}
			c.restart(n, one)
			c.Await("a repair", func() error {
				if said := n.Process.Printed(); !strings.Contains(said, "damaged segment restored") {
					return fmt.Errorf("%v says\n%s", n, said)
				}
				return nil
			})
			c.AwaitCaughtUp(n)

			n.Process.End(syscall.SIGKILL)
			c.fillSegments(others, 3)
			c.dropRecords(others, 6, 1, c.Nodes[1:]...)
			c.restart(n, one)
			c.AwaitCaughtUp(n)
			if files := segmentsOfLines(n); !strings.HasSuffix(filepath.Dir(files[len(files)-1]), "-2") {
				t.Errorf("%v has %v, and no second log", n, files)
			}
			c.sameBytes()
		})
	}
}

// fillSegments appends records to the topic "lines", each of which fills a segment.
func (c *cluster) fillSegments(r *release, count int) {
	c.T.Helper()
	for range count {
		c.feed(strings.Repeat("x", 70_000)+"\n", r, "produce", "--topic", "lines")
	}
}

// segmentsOfLines lists a node's files of the topic "lines". As the cluster's first topic, it is
// group 1.
func segmentsOfLines(n *processtest.Node) []string {
	paths, _ := filepath.Glob(filepath.Join(n.Data, "groups", "1", "*", "*.seg"))
	return paths
}

// dropRecords deletes the records of the topic "lines" before an offset. It waits until the nodes
// have only the files of the records that are left.
func (c *cluster) dropRecords(r *release, before, left int, nodes ...*processtest.Node) {
	c.T.Helper()
	c.run(r, "topic", "delete-records", "--topic", "lines", "--partition", "0", "--before", fmt.Sprint(before))
	for _, n := range nodes {
		processtest.Await(c.T, "the removal of old segments", func() error {
			if files := segmentsOfLines(n); len(files) != left+1 { // the active segment is empty
				return fmt.Errorf("%v has %v", n, files)
			}
			return nil
		})
	}
}
