package server

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
)

// This file holds what a machine remembers of its nodes. An empty data folder cannot say whether it is new, and the
// peers that could say so may be down. So each node leaves a note in Config.Notes, which is not on its volume.

// ErrNotMounted: the data folder is empty, and the volume on which it was is not mounted. Mount it.
var ErrNotMounted = errors.New("the volume is not mounted")

// A note describes the node that last ran on a data folder. It is stored as JSON.
type note struct {
	// Data is the folder's absolute path, and Mount the mount point of its file system.
	Data    string     `json:"data"`
	Mount   string     `json:"mount"`
	Cluster string     `json:"cluster"`
	Node    api.NodeID `json:"node"`
	// Members has the addresses of all members of the cluster.
	Members map[api.NodeID]env.Endpoint `json:"members"`
}

// noteFile returns the path of the note about a data folder.
func noteFile(notes, data string) string {
	sum := sha256.Sum256([]byte(absolute(data)))
	return filepath.Join(notes, fmt.Sprintf("%x.json", sum[:12]))
}

// absolute follows no link, because a link may lead nowhere while a volume is not mounted.
func absolute(path string) string {
	whole, _ := filepath.Abs(path) // "" if the working folder is gone
	return cmp.Or(whole, path)
}

func readNote(file string) (n note, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return n, err
	}
	err = json.Unmarshal(text, &n)
	return n, err
}

// Former returns what the machine remembers of the node on the data folder, or the zero value if that folder has a
// node. It fails with ErrNotMounted if the folder's volume is missing. It writes nothing.
func (c *Config) Former() (bootstrap.Former, error) {
	if c.Notes == "" || exists(filepath.Join(c.Data, bootstrap.IdentityFile)) {
		return bootstrap.Former{}, nil
	}
	file := noteFile(c.Notes, c.Data)
	if !exists(file) {
		return bootstrap.Former{}, nil
	}
	n, err := readNote(file)
	if err != nil {
		return bootstrap.Former{}, fmt.Errorf("data folder %q is empty, and the note %s about its last node cannot be read: %w. "+
			"If the node is meant to be a new one, delete the note", c.Data, file, err)
	}
	if n.isUnmounted() {
		return bootstrap.Former{}, fmt.Errorf("%w: data folder %q is empty, but it held node %d while a volume was mounted at %s. "+
			"Mount the volume, and start again. If it is gone for good, delete the note %s", ErrNotMounted, c.Data, n.Node, n.Mount, file)
	}

	former := bootstrap.Former{Cluster: n.Cluster, Node: n.Node, Peers: n.peers(c.Notes)}
	if len(former.Peers) > 0 {
		c.Log.Info("the data folder is empty, but it has held a node", "cluster", n.Cluster, "id", n.Node, "note", file,
			"try", "mount the volume; or if that cluster is gone for good, delete the note and start again")
	}
	return former, nil
}

func (n note) isUnmounted() bool { return osenv.MountPoint(n.Mount) != n.Mount }

// isDeleted reports whether the node's data is gone although its volume is there.
func (n note) isDeleted() bool {
	text, err := os.ReadFile(filepath.Join(n.Data, bootstrap.IdentityFile))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && !n.isUnmounted()
	}
	who, valid := bootstrap.DecodeIdentity(text)
	return valid && who.Cluster != n.Cluster
}

// peers returns the addresses of the other members that may still have their data. So whoever deletes all folders of
// a cluster on one machine can begin again, with any number of nodes.
func (n note) peers(notes string) (peers []env.Endpoint) {
	if len(n.Members) < 2 {
		return nil
	}
	noted := make(map[api.NodeID]bool)
	hasData := make(map[api.NodeID]bool)
	entries, _ := os.ReadDir(notes)
	for _, e := range entries {
		other, err := readNote(filepath.Join(notes, e.Name()))
		if err == nil && other.Cluster == n.Cluster {
			noted[other.Node] = true
			hasData[other.Node] = hasData[other.Node] || !other.isDeleted()
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.Members)) {
		// A member on this machine has no note if another node has run on its folder since.
		isLocal := noted[id] || IsLoopback(string(n.Members[id]))
		if id != n.Node && (hasData[id] || !isLocal) {
			peers = append(peers, n.Members[id])
		}
	}
	return peers
}

// IsLoopback reports whether an address is only reachable from this machine.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// noteKeeper keeps a running node's note up to date. A nil noteKeeper keeps none.
type noteKeeper struct {
	// latest is the last note that was queued, and seen is the entry of meta up to which the keeper has looked.
	latest note
	seen   api.Index
	// queue has at most the latest note. The node does not wait for the write, because that disk is not the node's.
	queue chan note
}

func newNoteKeeper(cfg *Config) *noteKeeper {
	if cfg.Notes == "" {
		return nil
	}
	k := &noteKeeper{queue: make(chan note, 1)}
	k.latest = note{Data: absolute(cfg.Data), Mount: osenv.MountPoint(resolve(cfg.Data))}
	// Containers usually have no place for a note, and list their peers in --join instead.
	isNeeded := cfg.Node.Init && len(cfg.Node.Join) == 0
	go writeNotes(k.queue, noteFile(cfg.Notes, cfg.Data), cfg.Log, isNeeded)
	return k
}

// refresh queues a new note if the members have changed. Only the node's driver may call it.
func (k *noteKeeper) refresh(node *broker.Node) {
	if k == nil {
		return
	}
	members, at := node.MembersAfter(k.seen)
	k.seen = at
	if members == nil || maps.Equal(members, k.latest.Members) {
		return
	}
	k.latest.Members = members
	k.latest.Cluster, k.latest.Node = node.Identity()
	select {
	case <-k.queue:
	default:
	}
	k.queue <- k.latest
}

// stop ends the keeper. The node's driver must have stopped.
func (k *noteKeeper) stop() {
	if k != nil {
		close(k.queue)
	}
}

func writeNotes(queue <-chan note, file string, log *slog.Logger, isNeeded bool) {
	for n := range queue {
		err := n.write(file)
		if err != nil && isNeeded && len(n.Members) > 1 {
			log.Warn("the machine cannot remember the node's peers", "err", err, "try", "list them in --join, or name a writable folder in XDG_STATE_HOME")
		}
	}
}

// write replaces a file with the note. A crash leaves the old note or the new one.
func (n note) write(file string) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	draft, err := os.Create(file + ".new")
	if err != nil {
		return err
	}
	_, err = draft.Write(text)
	if err := errors.Join(err, draft.Sync(), draft.Close()); err != nil {
		return err
	}
	if err := os.Rename(draft.Name(), file); err != nil {
		return err
	}
	folder, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
