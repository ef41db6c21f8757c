package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// noted returns the config of a node whose machine has a note. The data folder has an identity of the given cluster,
// or is empty if that is "".
func noted(t *testing.T, notes string, n note, cluster string) Config {
	t.Helper()
	n.Data = t.TempDir()
	if n.Mount == "" {
		n.Mount = osenv.MountPoint(resolve(n.Data))
	}
	err := n.write(noteFile(notes, n.Data))
	if cluster != "" {
		who := bootstrap.Identity{Cluster: cluster, Node: n.Node}
		err = errors.Join(err, os.WriteFile(filepath.Join(n.Data, bootstrap.IdentityFile), who.Encode(), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return Config{Data: n.Data, Notes: notes, Log: slog.New(slog.DiscardHandler)}
}

func TestFormerPeersAreThoseThatMayHaveData(t *testing.T) {
	notes := t.TempDir()
	members := map[api.NodeID]env.Endpoint{
		1: "own:1", 2: "intact:1", 3: "deleted:1", 4: "unmounted:1", 5: "reused:1", 6: "remote:1", 7: "127.0.0.1:1",
	}
	of := func(id api.NodeID) note { return note{Cluster: "c", Node: id, Members: members} }
	cfg := noted(t, notes, of(1), "")
	noted(t, notes, of(2), "c")
	noted(t, notes, of(3), "")
	unmounted := of(4)
	unmounted.Mount = t.TempDir()
	noted(t, notes, unmounted, "")
	noted(t, notes, of(5), "another")

	former, err := cfg.Former()
	want := []env.Endpoint{"intact:1", "unmounted:1", "remote:1"}
	if err != nil || former.Cluster != "c" || former.Node != 1 || !slices.Equal(former.Peers, want) {
		t.Errorf("got %+v, %v; want the peers %v", former, err, want)
	}
}

func TestNodeDoesNotStartOnABareMountPoint(t *testing.T) {
	cfg := noted(t, t.TempDir(), note{Cluster: "c", Node: 1, Mount: t.TempDir()}, "")
	cfg.Node = NodeConfig("v1")
	cfg.Node.Init = true
	cfg.Listen = "127.0.0.1:0"
	_, err := Start(cfg)
	left, _ := os.ReadDir(cfg.Data)
	if !errors.Is(err, ErrNotMounted) || len(left) > 0 {
		t.Errorf("got %v, and the files %v", err, left)
	}
}

// An operator may have moved the data to another disk.
func TestNoteDoesNotCountForAFolderWithANode(t *testing.T) {
	cfg := noted(t, t.TempDir(), note{Cluster: "c", Node: 1, Mount: t.TempDir()}, "c")
	if former, err := cfg.Former(); err != nil || former.Cluster != "" {
		t.Errorf("got %+v, %v", former, err)
	}
}
