package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

// node is one node of the cluster. It runs `reprise serve`, which the test may restart.
type node struct {
	number        int
	address, data string
	release       *release
	process       *process
}

func (n *node) String() string { return fmt.Sprintf("node %d (%s)", n.number, n.release) }

// cluster is three nodes, each in its own process.
type cluster struct {
	t *testing.T
	setup
	nodes []*node
	// client queries the cluster's state.
	client *client.Client
}

// setup is the configuration of a cluster and its clients.
type setup struct {
	// founder: flags for the first start of the node that founds the cluster.
	// every: flags for each start of any node.
	// command: flags for client commands.
	founder, every, command []string
	// user and password authenticate clients; "" without authentication.
	user, password string
}

// newCluster starts a cluster of three nodes, which all run the release r.
func newCluster(t *testing.T, r *release, s setup) *cluster {
	t.Helper()
	c := &cluster{t: t, setup: s}
	folder := t.TempDir()
	t.Cleanup(c.explain)
	for i := range 3 {
		name := "n" + strconv.Itoa(i+1)
		c.nodes = append(c.nodes, &node{number: i + 1, address: freeAddress(t), data: filepath.Join(folder, name)})
	}
	var err error
	if c.client, err = client.New(client.Config{Bootstrap: c.addresses(), User: s.user, Password: s.password}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.client.Close(t.Context()) })
	c.serve(c.nodes[0], r, append(s.founder, "--init")...)
	for _, n := range c.nodes[1:] {
		c.serve(n, r, "--join", c.nodes[0].address)
	}
	c.awaitVoters()
	return c
}

// awaitVoters waits until all nodes are voters of the meta group.
func (c *cluster) awaitVoters() {
	c.t.Helper()
	c.await("three nodes that vote", func() error {
		m, err := c.look()
		voters := 0
		for _, n := range m.GetNodes() {
			if n.MetaVoter {
				voters++
			}
		}
		if voters != len(c.nodes) {
			return fmt.Errorf("there are %d, %v", voters, err)
		}
		return nil
	})
}

// await calls done() until it returns no error. The test fails if a node ends meanwhile.
func (c *cluster) await(what string, done func() error) {
	c.t.Helper()
	await(c.t, what, func() error {
		for _, n := range c.nodes {
			if !n.process.running() {
				c.t.Fatalf("waiting for %s: %v has ended", what, n)
			}
		}
		return done()
	})
}

// explain logs the last lines of each node's output if the test failed.
func (c *cluster) explain() {
	const lines = 25
	for _, n := range c.nodes {
		if c.t.Failed() && n.process != nil {
			c.t.Logf("%v said last:\n%s", n, n.process.lastLines(lines))
		}
	}
}

func (c *cluster) serve(n *node, r *release, flags ...string) {
	c.t.Helper()
	n.release = r
	args := slices.Concat([]string{"serve", "--data", n.data, "--listen", n.address}, c.every, flags)
	n.process = launch(c.t, n.data+".log", r.reprise, args...)
}

// replace stops node n with the given signal, restarts it on the same data with release r, and
// waits until it has caught up.
func (c *cluster) replace(n *node, r *release, how syscall.Signal) {
	c.t.Helper()
	c.t.Logf("%v is ended by %v; the %s release goes on", n, how, r)
	if code := n.process.end(how); how == syscall.SIGTERM && code != 0 {
		c.t.Errorf("%v ends with exit code %d after SIGTERM", n, code)
	}
	c.serve(n, r)
	c.awaitCaughtUp(n)
}

func (c *cluster) addresses() (list []string) {
	for _, n := range c.nodes {
		list = append(list, n.address)
	}
	return list
}

func (c *cluster) look(topics ...string) (*api.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.client.Metadata(ctx, topics...)
}

func (c *cluster) describe(n *node) (*api.DescribeNodeResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.client.DescribeNode(ctx, n.address)
}

// awaitCaughtUp waits until a node has applied everything that the other replicas had committed
// before this call.
func (c *cluster) awaitCaughtUp(n *node) {
	c.t.Helper()
	committed := map[uint64]uint64{}
	for _, other := range c.nodes {
		if other == n {
			continue
		}
		c.await(other.String()+" tells what it has", func() error {
			d, err := c.describe(other)
			for _, g := range d.GetGroups() {
				committed[g.Group] = max(committed[g.Group], g.Commit)
			}
			return err
		})
	}
	c.await(n.String()+" has caught up", func() error {
		d, err := c.describe(n)
		if err != nil {
			return err
		}
		mine := map[uint64]uint64{}
		for _, g := range d.Groups {
			mine[g.Group] = g.Applied
		}
		for group, want := range committed {
			if mine[group] < want {
				return fmt.Errorf("group %d is at %d of %d", group, mine[group], want)
			}
		}
		return nil
	})
}

// run runs a command of a release and returns its output. The test fails if the command fails.
func (c *cluster) run(r *release, args ...string) string {
	c.t.Helper()
	return c.feed("", r, args...)
}

// feed is like run, but also gives the command its standard input.
func (c *cluster) feed(input string, r *release, args ...string) string {
	c.t.Helper()
	out, err := run(c.t, input, r.reprise, slices.Concat([]string{"--bootstrap", strings.Join(c.addresses(), ",")}, c.command, args)...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}
