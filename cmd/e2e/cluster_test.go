package e2e

import (
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// cluster is three nodes, each of which runs some release.
type cluster struct{ *processtest.Cluster }

// newCluster starts a cluster whose nodes all run the release r.
func newCluster(t *testing.T, r *release, s processtest.Setup) *cluster {
	t.Helper()
	s.Program = r.reprise
	return &cluster{processtest.NewCluster(t, 3, s)}
}

// restart starts a node that has ended with the release r.
func (c *cluster) restart(n *processtest.Node, r *release) {
	c.T.Helper()
	n.Program = r.reprise
	c.Serve(n)
}

// replace stops node n with the given signal, restarts it on the same data with release r, and
// waits until it has caught up.
func (c *cluster) replace(n *processtest.Node, r *release, how syscall.Signal) {
	c.T.Helper()
	c.T.Logf("%v is ended by %v; the %s release goes on", n, how, r)
	if code := n.Process.End(how); how == syscall.SIGTERM && code != 0 {
		c.T.Errorf("%v ends with exit code %d after SIGTERM", n, code)
	}
	c.restart(n, r)
	c.AwaitCaughtUp(n)
}

// restartAll ends two nodes by SIGKILL and one by SIGTERM. It then starts them with today's release,
// and waits until they have caught up.
func (c *cluster) restartAll() {
	c.T.Helper()
	for i, n := range c.Nodes {
		how := []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM}[i]
		n.Process.End(how)
	}
	for _, n := range c.Nodes {
		c.restart(n, today)
	}
	c.AwaitMetaVoters(3)
	for _, n := range c.Nodes {
		c.AwaitCaughtUp(n)
	}
}

// run runs a command of a release and returns its output. The test fails if the command fails.
func (c *cluster) run(r *release, args ...string) string {
	c.T.Helper()
	return c.feed("", r, args...)
}

// feed is like run, but also gives the command its standard input.
func (c *cluster) feed(input string, r *release, args ...string) string {
	c.T.Helper()
	return processtest.Must(c.T, c.CommandOf(r.reprise, args...), input)
}
