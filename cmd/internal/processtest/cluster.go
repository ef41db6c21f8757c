//go:build linux

package processtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// Cluster is a set of nodes, each in its own process.
type Cluster struct {
	// T is the test that owns the cluster.
	T *testing.T
	// Folder has the data folder and the log of each node.
	Folder string
	// Nodes are the members, running or not.
	Nodes []*Node
	// Client queries the cluster's state.
	Client *client.Client
	Setup  Setup

	made int // counts the calls of newNode
}

// Node is one "reprise serve", which the test may restart.
type Node struct {
	// ID is 0 until the node is known to be a member.
	ID            uint64
	Address, Data string
	// Registry, if not empty, is the address at which the next Cluster.Serve offers the schema registry.
	Registry string
	// Program is what the next Cluster.Serve starts, and Process what the last one started.
	Program *Program
	Process *Process
}

// String names the node and its program.
func (n *Node) String() string { return fmt.Sprintf("node %d (%s)", n.ID, n.Program.Name) }

// Setup is the configuration of a cluster and its clients. Every field is optional.
type Setup struct {
	// Program is what new nodes run. The default is Reprise.
	Program *Program
	// Founder has flags for the first start of the first node, Every for each start of any node,
	// and Command for the commands of clients.
	Founder, Every, Command []string
	// User and Password authenticate the clients of NewClient.
	User, Password string
	// Registry makes every node offer the schema registry.
	Registry bool
}

// PasswordSetup returns the setup of a cluster that authenticates all clients by password.
func PasswordSetup(t *testing.T) Setup {
	t.Helper()
	const password = "of the admin"
	folder := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(folder, name)
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	admin := file("admin", password)
	return Setup{
		Founder: []string{"--first-user", "admin", "--first-password-file", admin},
		Every:   []string{"--auth", "--super-users", "User:admin", "--peer-secret-file", file("peers", "between nodes")},
		Command: []string{"--user", "admin", "--password-file", admin},
		User:    "admin", Password: password,
	}
}

// NewCluster starts a node that founds a cluster, and further nodes that join it. It returns when
// all of them vote in the meta group, so nodes must be 1, 3 or 5.
func NewCluster(t *testing.T, nodes int, s Setup) *Cluster {
	t.Helper()
	c := PrepareCluster(t, nodes, s)
	c.Serve(c.Nodes[0], slices.Concat(s.Founder, []string{"--init"})...)
	c.awaitMember(c.Nodes[0])
	for _, n := range c.Nodes[1:] {
		c.Serve(n, "--join", c.Nodes[0].Address)
		c.awaitMember(n)
	}
	c.AwaitMetaVoters(nodes)
	return c
}

// PrepareCluster returns a cluster whose nodes have an address and a folder, but no process yet.
func PrepareCluster(t *testing.T, nodes int, s Setup) *Cluster {
	t.Helper()
	c := &Cluster{T: t, Folder: t.TempDir(), Setup: s}
	t.Cleanup(c.explain)
	for range nodes {
		c.Nodes = append(c.Nodes, c.newNode())
	}
	c.Client = c.NewClient(client.Config{})
	return c
}

func (c *Cluster) newNode() *Node {
	c.made++
	n := &Node{Address: FreeAddress(c.T), Data: filepath.Join(c.Folder, "n"+strconv.Itoa(c.made)), Program: cmp.Or(c.Setup.Program, Reprise)}
	if c.Setup.Registry {
		n.Registry = FreeAddress(c.T)
	}
	return n
}

// explain logs the last output of the nodes if the test failed.
func (c *Cluster) explain() {
	const lines = 25
	for _, n := range c.Nodes {
		if c.T.Failed() && n.Process != nil {
			c.T.Logf("%v at %s said last:\n%s", n, n.Address, n.Process.LastLines(lines))
		}
	}
}

// Serve starts a node's process, and does not wait for it.
func (c *Cluster) Serve(n *Node, flags ...string) {
	c.T.Helper()
	args := launch.ServeArgs(n.Data, n.Address, slices.Concat(c.Setup.Every, flags)...)
	if n.Registry != "" {
		args = append(args, "--schema-registry", n.Registry)
	}
	n.Process = n.Program.Start(c.T, n.Data+".log", args...)
}

// Join starts a new node, and waits until it is a member.
func (c *Cluster) Join() *Node {
	c.T.Helper()
	n := c.newNode()
	c.Serve(n, "--join", c.Bootstrap())
	c.Nodes = append(c.Nodes, n)
	c.awaitMember(n)
	return n
}

// Addresses returns the nodes' addresses.
func (c *Cluster) Addresses() (list []string) {
	for _, n := range c.Nodes {
		list = append(list, n.Address)
	}
	return list
}

// RegistryURLs returns the URLs of the nodes' schema registries. The list begins with the node of that index,
// because clients try the URLs in order.
func (c *Cluster) RegistryURLs(first int) (list []string) {
	for _, n := range slices.Concat(c.Nodes[first:], c.Nodes[:first]) {
		list = append(list, "http://"+n.Registry)
	}
	return list
}

// Bootstrap returns the nodes' addresses as a value for --bootstrap.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Addresses(), ",") }

// NewClient returns a client of the cluster, which is closed when the test ends.
func (c *Cluster) NewClient(config client.Config) *client.Client {
	c.T.Helper()
	config.Bootstrap, config.User, config.Password = c.Addresses(), c.Setup.User, c.Setup.Password
	cl, err := client.New(config)
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = cl.Close(ctx) // this is only cleanup: each test checks its own operations' results
	})
	return cl
}

// CommandOf returns a command of a program, with the flags that lead it to the cluster.
func (c *Cluster) CommandOf(p *Program, args ...string) *exec.Cmd {
	c.T.Helper()
	return p.Command(c.T, slices.Concat([]string{"--bootstrap", c.Bootstrap()}, c.Setup.Command, args)...)
}

// Command runs a command of Reprise, which must succeed, and returns its output.
func (c *Cluster) Command(args ...string) string {
	c.T.Helper()
	return Must(c.T, c.CommandOf(Reprise, args...), "")
}

// Attempt runs a command of Reprise that may fail.
func (c *Cluster) Attempt(args ...string) Outcome {
	c.T.Helper()
	return Run(c.T, c.CommandOf(Reprise, args...), "")
}

// WantServing checks that all nodes run, and that partition 0 of topic t still has its first record
// and accepts another.
func (c *Cluster) WantServing(first string) {
	c.T.Helper()
	c.Command("produce", "--topic", "t", "--partition", "0", "another")
	if out := c.Command("consume", "--topic", "t", "--partition", "0", "--from", "earliest", "--max", "1"); out != first+"\n" {
		c.T.Errorf("the first record is %q, want %q", out, first)
	}
	for _, n := range c.Nodes {
		if !n.Process.Running() {
			c.T.Errorf("%v has ended:\n%s", n, n.Process.Printed())
		}
	}
}
