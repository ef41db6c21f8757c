package clients

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// cutOffBound is how soon clients must work again. They mostly wait for timers, so load adds little.
const cutOffBound = 10 * time.Second

// The test is not parallel, because it measures time.
func TestClientsLeaveALeaderThatIsCutOff(t *testing.T) {
	path, j := "PYTHONPATH="+installed(t, "python"), newJava(t)
	for _, protocol := range []string{"classic", "consumer"} {
		python := programDriver(path, "python3", "-u", "testdata/driver.py", protocol)
		python.consoleLine = "%s %s\n"
		python.produce = func(bootstrap string) *exec.Cmd {
			return exec.Command("env", path, "python3", "testdata/default_producer.py", bootstrap)
		}
		t.Run("librdkafka-"+protocol, func(t *testing.T) { runCutOff(t, python) })
		t.Run("Java-"+protocol, func(t *testing.T) { runCutOff(t, j.driver(protocol, "none")) })
	}
}

func TestLibrdkafkaFetchesOffsetsFromANewCoordinator(t *testing.T) {
	t.Parallel()
	path, c := "PYTHONPATH="+installed(t, "python"), newCluster(t, processtest.Setup{})
	check(t, c.Client.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: 1}))
	command := exec.Command("env", path, "python3", "-u", "testdata/late_assignment.py", c.Bootstrap(), group)
	input, err := command.StdinPipe()
	check(t, err)
	consumer := start(t, "consumer", command)
	c.Await("a commit", func() error {
		if printed := consumer.Printed(); !strings.Contains(printed, "committed") {
			return errors.New(printed)
		}
		return nil
	})
	former := coordinator(c, group)
	shard := api.GroupShard(group, len(c.Metadata(api.GroupsTopic).Topics[0].Partitions))
	c.Await("a new coordinator", func() error {
		if coordinator(c, group) != former {
			return nil
		}
		return errors.Join(fmt.Errorf("%v still leads", former), c.Client.ElectLeader(t.Context(), api.GroupsTopic, int32(shard), former.ID%3+1))
	})
	if fmt.Fprintln(input); consumer.Wait() != 0 {
		t.Error(consumer.Printed())
	}
}

// runCutOff cuts off the node that coordinates the group and leads all partitions. The clients have
// bootstrapped from it, too, so they need no connection to another node.
func runCutOff(t *testing.T, d driver) {
	c, links := newLinkedCluster(t)
	s := &scenario{Cluster: c, driver: d}
	check(t, c.Client.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: partitions}))
	victim := gatherLeaders(c)
	s.produce = func(string) *exec.Cmd { return d.produce(victim.Address) }
	s.startProducer()
	member := startPrinter(t, "member", d.consume(victim.Address))
	s.awaitReading("the member reads", member)

	links[gatherLeaders(c)].cut.Store(true)
	begun := time.Now()
	s.awaitReading("after the cut, new records are written and read", member)
	if took := time.Since(begun); took > cutOffBound {
		t.Errorf("the clients work again after %v, want %v at most", took, cutOffBound)
	}
	var read [partitions]int64
	for _, r := range member.records() {
		read[r.partition] = r.offset
	}
	s.await("the member commits them", func() error {
		return s.committed(func(p int32, offset int64) bool { return offset > read[p] })
	})
}

// gatherLeaders makes the group's coordinator the leader of all partitions, and returns it.
func gatherLeaders(c *processtest.Cluster) (n *processtest.Node) {
	c.Await("one node leads all", func() (err error) {
		n = coordinator(c, group)
		for _, p := range c.Metadata(topic).Topics[0].Partitions {
			if p.Leader != n.ID {
				err = errors.Join(fmt.Errorf("%v does not lead %v", n, p), c.Client.ElectLeader(c.T.Context(), topic, p.Partition, n.ID))
			}
		}
		return err
	})
	return n
}

// newLinkedCluster starts three nodes. Peers reach each through a link, and clients directly. flags has
// further ones for each node, or is empty.
func newLinkedCluster(t *testing.T, flags ...[]string) (*processtest.Cluster, map[*processtest.Node]*link) {
	c, links, entry := processtest.PrepareCluster(t, 3, processtest.Setup{}), map[*processtest.Node]*link{}, "--init"
	for i, n := range c.Nodes {
		peers := processtest.FreeAddress(t)
		links[n] = newLink(t, peers)
		args := []string{"serve", entry, "--data", n.Data, "--listen", peers + "," + n.Address, "--advertise", links[n].Addr().String() + "," + n.Address}
		if len(flags) > 0 {
			args = append(args, flags[i]...)
		}
		n.ID, n.Process = uint64(i+1), n.Program.Start(t, n.Data+".log", args...)
		entry = "--join=" + peers
		c.Await("the start of "+n.String(), func() error {
			if m, err := c.Look(); len(m.GetNodes()) <= i || m.Nodes[i].Down {
				return fmt.Errorf("the nodes are %v; error %v", m.GetNodes(), err)
			}
			return nil
		})
	}
	c.AwaitMetaVoters(len(c.Nodes))
	return c, links
}

// link forwards connections. Once it is cut, it drops all bytes.
type link struct {
	net.Listener
	cut atomic.Bool
}

func newLink(t *testing.T, to string) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	l := &link{Listener: listener}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, refused := net.Dial("tcp", to)
			if refused != nil {
				in.Close()
				continue
			}
			go l.forward(in, out)
			go l.forward(out, in)
		}
	}()
	return l
}

func (l *link) forward(from io.Reader, to io.WriteCloser) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
		if !l.cut.Load() {
			_, _ = to.Write(buffer[:n]) // the other direction notices the end
		}
	}
}
