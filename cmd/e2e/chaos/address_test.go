package chaos

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// removed is the documented exit code of a node that was removed from its cluster.
const removed = 78

// All nodes are restarted at new addresses, and find each other again, although each node was told
// the address of only one other node. Then one node is removed. It exits at once, and again after
// each restart.
func TestNewAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.Command("topic", "create", "t", "--replicas", "1")
	c.Command("produce", "--topic", "t", "kept")
	for _, n := range c.Nodes {
		n.Process.Terminate()
	}
	for _, n := range c.Nodes {
		n.Address = processtest.FreeAddress(t)
	}
	for i, n := range c.Nodes {
		_, port, _ := net.SplitHostPort(c.Nodes[(i+1)%len(c.Nodes)].Address)
		c.Serve(n, "--join", "localhost:"+port)
	}
	if got := c.Command("consume", "--topic", "t", "--from", "earliest", "--max", "1", "--timeout", "60s"); got != "kept\n" {
		t.Fatalf("at the new addresses there is %q", got)
	}
	gone, id := c.Nodes[2], strconv.FormatUint(c.Nodes[2].ID, 10)
	c.Command("cluster", "drain", "--node", id)
	c.Command("cluster", "remove", "--node", id)
	for range 2 {
		if code := gone.Process.Wait(); code != removed || !strings.Contains(gone.Process.Printed(), "was removed from its cluster") {
			t.Errorf("the node that was removed ends with exit code %d", code)
		}
		c.Serve(gone, "--join", c.Nodes[0].Address)
	}
}

// If all nodes are started with the same command line, with --init and --join, they form one
// cluster. A node that loses its disk takes its old place in this cluster.
func TestOneCommandLine(t *testing.T) {
	t.Parallel()
	c := processtest.PrepareCluster(t, 3, processtest.Setup{})
	flags := []string{"--init", "--join", c.Bootstrap()}
	for _, n := range c.Nodes {
		c.Serve(n, flags...)
	}
	c.AwaitMetaVoters(3)
	wiped := c.Nodes[0]
	wiped.Process.Kill()
	if err := os.RemoveAll(wiped.Data); err != nil {
		t.Fatal(err)
	}
	c.Serve(wiped, append(flags, "--empty-folder", "replace")...)
	processtest.Await(t, "the node in the cluster again, as another one", func() error {
		if m := c.Metadata(); len(m.Nodes) != 3 || m.Nodes[2].Id != 4 {
			return fmt.Errorf("there are %v", m.Nodes)
		}
		return nil
	})
}
