package overload

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const (
	nodes = 3
	// memoryCap is the limit in the manifest for Kubernetes.
	memoryCap = 1 << 30
)

// cluster has each node on a host of its own.
type cluster struct {
	*processtest.Cluster
	hosts []*localcluster.Host
	logs  string
	// peaks has the most resident memory that was seen of each node, over all its processes.
	peaks [nodes]uint64
	// down is the node that the test has killed, or nil.
	down *processtest.Node
}

func newCluster(t *testing.T, logs string) *cluster {
	if err := errors.Join(os.RemoveAll(logs), os.MkdirAll(logs, 0o777)); err != nil {
		t.Fatal(err)
	}
	t.Log("the nodes log to", logs)
	c := &cluster{hosts: newHosts(t), Cluster: processtest.PrepareCluster(t, nodes, processtest.Setup{}), logs: logs}
	for i, n := range c.Nodes {
		n.ID, n.Address = uint64(i+1), c.hosts[i].IP+":9092"
	}
	c.Client = c.NewClient(client.Config{})
	how := []string{"--init"}
	for i, n := range c.Nodes {
		c.serve(n, how...)
		c.Await(n.String()+" is a member", func() error {
			if members := c.Metadata().Nodes; len(members) <= i {
				return fmt.Errorf("members are %v", members)
			}
			return nil
		})
		how = []string{"--join", n.Address}
	}
	c.AwaitMetaVoters(nodes)
	return c
}

// serve starts a node with 8 workers, whatever the machine's cores.
func (c *cluster) serve(n *processtest.Node, flags ...string) {
	command := n.Program.Command(c.T, append([]string{"serve", "--data", n.Data, "--listen", n.Address, "--insecure"}, flags...)...)
	command.Env = append(os.Environ(), "GOMAXPROCS=8")
	log := filepath.Join(c.logs, filepath.Base(n.Data)+".log")
	must(c.T, c.hosts[n.ID-1].Do(func() error {
		n.Process, c.down = processtest.Launch(c.T, log, command), nil
		return nil
	}))
	n.Process.CapMemory(memoryCap)
}

func (c *cluster) kill(n *processtest.Node) {
	c.checkAlive()
	n.Process.Kill()
	c.down = n
}

// checkAlive ends the test if a node has died. It also updates the peaks.
func (c *cluster) checkAlive() {
	for i, n := range c.Nodes {
		if n.Process.Running() {
			c.peaks[i] = max(c.peaks[i], n.Process.PeakMemory())
		} else if n != c.down {
			c.T.Fatalf("%v has died, with a last known peak of %d MiB", n, c.peaks[i]>>20)
		}
	}
}

func (c *cluster) reportMemory() {
	c.checkAlive()
	for i, n := range c.Nodes {
		c.T.Logf("%v: peak memory %d MiB", n, c.peaks[i]>>20)
	}
}

// logBytes returns the size of all logs on a node.
func (c *cluster) logBytes(n *processtest.Node) (sum int64) {
	c.Await("the state of "+n.String(), func() error {
		d, err := c.Describe(n)
		for _, g := range d.GetGroups() {
			sum += g.LogBytes
		}
		return err
	})
	return sum
}
