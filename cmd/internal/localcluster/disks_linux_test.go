package localcluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/faults"
	"github.com/reprise-mq/reprise/cmd/internal/faultydisk"
	"github.com/reprise-mq/reprise/cmd/internal/launch"
	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

func TestMain(m *testing.M) {
	if len(os.Args) != 2 || os.Args[1] != faultydisk.ServerCommand {
		os.Exit(m.Run())
	}
	if err := faultydisk.Serve(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// startScript returns a cluster whose only node is a shell script on a disk. $3 is the script's data folder.
func startScript(t *testing.T, script string) (*Cluster, *node) {
	folder := t.TempDir()
	listener, err := net.Listen("tcp", "127.0.0.1:0") // stands in for the node's port
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	c := &Cluster{binary: filepath.Join(folder, "reprise")}
	n := &node{Host: &Host{}, cluster: c, id: 1, address: listener.Addr().String(), data: filepath.Join(folder, "node-1")}
	c.nodes = []*node{n}
	must(t, os.WriteFile(c.binary, []byte("#!/bin/sh\n"+script), 0o700))
	must(t, c.addDisks(DisksIfPossible))
	if c.lacks != nil {
		t.Skip(c.lacks)
	}
	t.Cleanup(func() { must(t, c.Close()) })
	must(t, n.start(t.Context()))
	return c, n
}

func faultNamed(c *Cluster, name string) faults.Fault {
	return c.plan.Faults[slices.IndexFunc(c.plan.Faults, func(f faults.Fault) bool { return f.Name == name })]
}

var firstNode = faults.Target{Node: verify.Broker{ID: 1}}

func TestFailingDiskExcusesOnlyAnErrorDuringIt(t *testing.T) {
	const writeUntilError = `while dd if=/dev/zero of="$3" count=1 conv=fsync status=none; do sleep 0.05; done; `
	for name, c := range map[string]struct {
		script     string
		endsBefore bool
		failure    string
	}{
		"an error":         {script: writeUntilError + "exit 1"},
		"a panic":          {script: writeUntilError + "exit 2", failure: "ended by itself (exit status 2)"},
		"an earlier error": {script: "exit 1", endsBefore: true, failure: "ended by itself (exit status 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster, n := startScript(t, c.script)
			first := n.process
			if c.endsBefore {
				<-first.Ended
			}
			fault := faultNamed(cluster, "failing-disk")
			must(t, fault.Do(t.Context(), firstNode))
			<-first.Ended
			must(t, fault.Undo(t.Context(), firstNode))

			restarted := n.process != nil
			stops := cluster.Disks().Stops
			err := cluster.Stop()
			if c.failure == "" && (err != nil || !restarted || stops != 1) {
				t.Errorf("restarted: %v, stops: %d, error: %v", restarted, stops, err)
			}
			if c.failure != "" && !strings.Contains(fmt.Sprint(err), c.failure) {
				t.Errorf("got %v, want %q", err, c.failure)
			}
		})
	}
}

func TestSavedDataIsWhatSurvivedThePowerFailure(t *testing.T) {
	c, n := startScript(t, `mkdir "$3"; echo kept | dd of="$3/synced" conv=fsync status=none; echo ready; exec sleep 600`)
	must(t, launch.Retry(t.Context(), func() error {
		if n.process.Running() && !strings.Contains(n.process.Printed(), "ready") {
			return errors.New("the node has not synced its file")
		}
		return nil
	}))
	must(t, faultNamed(c, "power").Do(t.Context(), firstNode))
	must(t, errors.Join(c.Stop(), c.SaveData()))
	if text, err := os.ReadFile(filepath.Join(n.data, "synced")); string(text) != "kept\n" || c.Disks().PowerCuts != 1 {
		t.Errorf("the saved file has %q, %v; the report is %v", text, err, c.Disks())
	}
}

func TestImpossibleDisksAreLeftOutUnlessDemanded(t *testing.T) {
	for mode, demanded := range map[DiskMode]bool{NoDisks: false, DisksIfPossible: false, HonestDisks: true, LyingDisks: true} {
		// Where the first node can have a disk, the second cannot, because its folder is missing.
		folder := t.TempDir()
		c := &Cluster{nodes: []*node{{data: filepath.Join(folder, "node-1")}, {data: filepath.Join(folder, "missing", "node-2")}}}
		err := c.addDisks(mode)
		if (err != nil) != demanded || (len(c.lacks) == 1) == demanded || c.Disks() != nil || c.plan.Faults != nil {
			t.Errorf("mode %d: error %v, left out %q, disks %v, %d faults", mode, err, c.lacks, c.Disks(), len(c.plan.Faults))
		}
	}
}
