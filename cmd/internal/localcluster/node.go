package localcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

// node is one "reprise serve", over all its restarts. One goroutine at a time may use it.
type node struct {
	*Host
	cluster       *Cluster
	id            int
	address, data string

	// process is nil while the node is meant to be down.
	process *launch.Process
	// failure is the first end that no fault explains. The node stays down after it.
	failure error

	// disk has the node's data in place of the folder named data, or is nil.
	disk *faultydisk.Disk
	// journalDisk has the node's journal, or is nil if the journal is with the data.
	journalDisk *faultydisk.Disk
	// diskFailing: a disk answers with I/O errors, so the node may stop.
	diskFailing bool
	diskReport  DiskReport
}

// start returns when the node listens.
func (n *node) start(ctx context.Context, flags ...string) error {
	if n.failure != nil {
		return nil // Close reports it
	}
	command := launch.Command(context.Background(), n.cluster.binary)
	// The data is a test's, and may be in memory. This is no flag, because older releases do not know it.
	command.Env = append(command.Env, "REPRISE_VOLATILE=true")
	data := n.data
	if n.disk != nil {
		data = n.dataOn(n.disk.Share(command))
	}
	if n.journalDisk != nil {
		flags = append([]string{"--journal", n.journalDisk.Share(command)}, flags...)
	}
	command.Args = append(command.Args, launch.ServeArgs(data, n.address, append([]string{"--insecure"}, flags...)...)...)
	err := n.Do(func() (err error) {
		n.process, err = launch.Start(command, n.data+".log")
		return err
	})
	if err != nil {
		return err
	}
	return n.await(ctx, "listen", func(ctx context.Context) error {
		conn, err := n.dial(ctx, "tcp", n.address)
		if err == nil {
			_ = conn.Close()
		}
		return err
	})
}

// await calls try until it succeeds, the node has ended, or patience has passed.
func (n *node) await(ctx context.Context, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return launch.Retry(ctx, func() error {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !n.process.Running() {
			cancel()
			return fmt.Errorf("node %d has ended before it could %s", n.id, what)
		}
		return fmt.Errorf("wait for node %d to %s: %w", n.id, what, err)
	})
}

// checkJoined returns an error until the node is a member, with a vote if the meta group needs one.
func (n *node) checkJoined(ctx context.Context) error {
	var status struct {
		Nodes []struct{}
		Meta  struct{ Voters int } `json:"meta_group"`
	}
	ask := launch.Command(ctx, n.cluster.binary, "cluster", "status", "--json", "--bootstrap", n.address)
	out, err := n.cluster.hub.output(ask)
	if err := cmp.Or(err, json.Unmarshal(out, &status)); err != nil {
		return err
	}
	if len(status.Nodes) < n.id || status.Meta.Voters < min((n.id-1)|1, meta.MaxMetaVoters) {
		return fmt.Errorf("the cluster has %d nodes, and %d of them vote", len(status.Nodes), status.Meta.Voters)
	}
	return nil
}

// signal does nothing to a node that has ended. The next stop finds that out.
func (n *node) signal(s os.Signal) {
	if n.process != nil {
		_ = n.process.Command.Process.Signal(s)
	}
}

// stop ends the node with SIGKILL or SIGTERM, and notes a failure if it ends in any other way.
func (n *node) stop(s syscall.Signal) {
	if n.process != nil {
		n.stopDuring(s, func() {})
	}
}

// stopDuring is stop for a node that has a process. It calls a function between the signal and the wait for the end.
func (n *node) stopDuring(s syscall.Signal, meanwhile func()) {
	process := n.process.Command
	defer func() { n.process = nil }()
	missed := process.Process.Signal(s) != nil
	meanwhile()
	late := time.AfterFunc(patience, func() { _ = process.Process.Kill() })
	<-n.process.Ended
	switch state := process.ProcessState; {
	case !late.Stop():
		n.fail(fmt.Sprintf("did not stop within %v", patience))
	case n.stoppedAtIOError(state):
		n.diskReport.Stops++
	case missed || s == syscall.SIGKILL && state.Exited():
		n.fail(fmt.Sprintf("ended by itself (%v)", state))
	case s == syscall.SIGTERM && !state.Success():
		n.fail(fmt.Sprintf("did not stop cleanly (%v)", state))
	}
}

func (n *node) fail(how string) {
	const shown = 30
	n.failure = fmt.Errorf("node %d %s; %s.log ends with:\n%s", n.id, how, n.data, n.process.LastLines(shown))
}
