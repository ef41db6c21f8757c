package localcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/reprise-mq/reprise/broker/meta"
)

// node is one "reprise serve", over all its restarts. One goroutine at a time may use it.
type node struct {
	*Host
	cluster       *Cluster
	id            int
	address, data string

	// process is nil while the node is meant to be down. ended is closed when it has ended.
	process *exec.Cmd
	ended   chan struct{}
	// failure is the first end that no fault explains. The node stays down after it.
	failure error
}

// start returns when the node listens.
func (n *node) start(ctx context.Context, flags ...string) error {
	if n.failure != nil {
		return nil // Close reports it
	}
	log, err := os.OpenFile(n.data+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	defer log.Close()
	process := n.cluster.command(context.Background(), slices.Concat([]string{"serve", "--data", n.data, "--listen", n.address, "--insecure"}, flags)...)
	process.Stdout, process.Stderr = log, log
	if err := n.Do(func() error { return startInGroup(process, n.cluster.guard.Process.Pid) }); err != nil {
		return err
	}
	ended := make(chan struct{})
	n.process, n.ended = process, ended
	go func() {
		_ = process.Wait() // ProcessState has the exit status
		close(ended)
	}()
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
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-n.ended:
			return fmt.Errorf("node %d has ended before it could %s", n.id, what)
		case <-ctx.Done():
			return fmt.Errorf("wait for node %d to %s: %w", n.id, what, err)
		}
	}
}

// checkJoined returns an error until the node is a member, with a vote if the meta group needs one.
func (n *node) checkJoined(ctx context.Context) error {
	var status struct {
		Nodes []struct{}
		Meta  struct{ Voters int } `json:"meta_group"`
	}
	out, err := n.cluster.hub.output(n.cluster.command(ctx, "cluster", "status", "--json", "--bootstrap", n.address))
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
		_ = n.process.Process.Signal(s)
	}
}

// stop ends the node with SIGKILL or SIGTERM, and notes a failure if it ends in any other way.
func (n *node) stop(s syscall.Signal) {
	if n.process == nil {
		return
	}
	process := n.process
	n.process = nil
	missed := process.Process.Signal(s) != nil
	late := time.AfterFunc(patience, func() { _ = process.Process.Kill() })
	<-n.ended
	switch state := process.ProcessState; {
	case !late.Stop():
		n.fail(fmt.Sprintf("did not stop within %v", patience))
	case missed || s == syscall.SIGKILL && state.Exited():
		n.fail(fmt.Sprintf("ended by itself (%v)", state))
	case s == syscall.SIGTERM && !state.Success():
		n.fail(fmt.Sprintf("did not stop cleanly (%v)", state))
	}
}

func (n *node) fail(how string) {
	const shown = 30
	log, _ := os.ReadFile(n.data + ".log") // the failure counts without it
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	n.failure = fmt.Errorf("node %d %s; %s.log ends with:\n%s", n.id, how, n.data, strings.Join(lines[max(0, len(lines)-shown):], "\n"))
}
