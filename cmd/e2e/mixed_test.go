package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// One node runs a different release from the other two, so all data that it receives crosses
// releases. That node repairs a lost segment. Later it falls behind the log start, and copies the
// log. The cluster has enough partitions for nodes of the current release to make idle ones
// quiescent.
func TestRepairAndCopyBetweenReleases(t *testing.T) { withEachEarlier(t, repairAndCopy) }

func repairAndCopy(t *testing.T, old *release) {
	for _, pair := range [][2]*release{{old, today}, {today, old}} {
		one, others := pair[0], pair[1]
		t.Run(fmt.Sprintf("%s from %s", one, others), func(t *testing.T) {
			c := newCluster(t, old, setup{founder: []string{"--segment-bytes", "65536"}})
			c.run(old, "topic", "create", "lines")
			c.run(old, "topic", "create", "idle", "--partitions", "70")
			for i, r := range []*release{one, others, others} {
				c.replace(c.nodes[i], r, syscall.SIGTERM)
			}
			n := c.nodes[0]

			// Deleting records forces a checkpoint. So the node cannot rebuild the segment that is
			// removed below from its journal.
			c.fillSegments(others, 4)
			c.dropRecords(others, 1, 3, n)
			n.process.end(syscall.SIGKILL)
			if err := os.Remove(segmentsOfLines(n)[1]); err != nil {
				t.Fatal(err)
			}
			c.serve(n, one)
			c.await("a repair", func() error {
				if said := n.process.printed(); !strings.Contains(said, "damaged segment restored") {
					return fmt.Errorf("%v says\n%s", n, said)
				}
				return nil
			})
			c.awaitCaughtUp(n)

			n.process.end(syscall.SIGKILL)
			c.fillSegments(others, 3)
			c.dropRecords(others, 6, 1, c.nodes[1:]...)
			c.serve(n, one)
			c.awaitCaughtUp(n)
			if files := segmentsOfLines(n); !strings.HasSuffix(filepath.Dir(files[len(files)-1]), "-2") {
				t.Errorf("%v has %v, and no second log", n, files)
			}
			c.sameBytes()
		})
	}
}

// fillSegments appends records to the topic "lines", each of which fills a segment.
func (c *cluster) fillSegments(r *release, count int) {
	c.t.Helper()
	for range count {
		c.feed(strings.Repeat("x", 70_000)+"\n", r, "produce", "--topic", "lines")
	}
}

// segmentsOfLines lists a node's files of the topic "lines". As the cluster's first topic, it is
// group 1.
func segmentsOfLines(n *node) []string {
	paths, _ := filepath.Glob(filepath.Join(n.data, "groups", "1", "*", "*.seg"))
	return paths
}

// dropRecords deletes the records of the topic "lines" before an offset. It waits until the nodes
// have only the files of the records that are left.
func (c *cluster) dropRecords(r *release, before, left int, nodes ...*node) {
	c.t.Helper()
	c.run(r, "topic", "delete-records", "--topic", "lines", "--partition", "0", "--before", fmt.Sprint(before))
	for _, n := range nodes {
		await(c.t, "the removal of old segments", func() error {
			if files := segmentsOfLines(n); len(files) != left+1 { // the active segment is empty
				return fmt.Errorf("%v has %v", n, files)
			}
			return nil
		})
	}
}
