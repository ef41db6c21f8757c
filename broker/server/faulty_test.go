package server_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/server"
)

// patience is how long a test waits for something that should happen, before it fails.
const patience = time.Minute

// faultyDisk wraps a node's file system and injects faults.
type faultyDisk struct {
	// full: the disk is full. No file can grow, and no folder can be created. Existing data can
	// still be overwritten and removed.
	full atomic.Bool
	// denied: no file can be opened, created, removed or listed. Open files keep working.
	denied atomic.Bool
	// short: the process cannot open more files. Open files keep working.
	short atomic.Bool
	// little: the file system reports no free space, but accepts writes.
	little atomic.Bool
	// refused counts the failed calls.
	refused atomic.Int64
}

// faultError returns the operating system's error if the fault is active.
func (d *faultyDisk) faultError(fault *atomic.Bool, cause error, doing, name string) error {
	if !fault.Load() {
		return nil
	}
	d.refused.Add(1)
	return &fs.PathError{Op: doing, Path: name, Err: cause}
}

func (d *faultyDisk) accessError(doing, name string) error {
	return cmp.Or(d.faultError(&d.denied, syscall.EACCES, doing, name), d.faultError(&d.short, syscall.EMFILE, doing, name))
}

func (d *faultyDisk) spaceError(doing, name string) error {
	return d.faultError(&d.full, syscall.ENOSPC, doing, name)
}

func (d *faultyDisk) wrap(below osenv.FS) osenv.FS { return faultyFS{below, d} }

func (d *faultyDisk) free() (int64, error) {
	if d.little.Load() {
		return 0, nil
	}
	return 1 << 40, nil
}

type faultyFS struct {
	osenv.FS
	disk *faultyDisk
}

func (f faultyFS) Open(name string, create bool) (osenv.File, int64, error) {
	if err := f.disk.accessError("open", name); err != nil {
		return nil, 0, err
	}
	file, size, err := f.FS.Open(name, create)
	if err != nil {
		return nil, 0, err
	}
	return &faultyFile{file, f.disk, name, size}, size, nil
}

func (f faultyFS) MakeFolder(name string) error {
	if err := f.disk.accessError("mkdir", name); err != nil {
		return err
	}
	if err := f.FS.MakeFolder(name); err != nil || !f.disk.full.Load() {
		return err // even on a full disk, an existing folder gives "exists", not "no space"
	}
	return errors.Join(f.FS.Remove(name), f.disk.spaceError("mkdir", name))
}

func (f faultyFS) Remove(name string) error {
	if err := f.disk.accessError("remove", name); err != nil {
		return err
	}
	return f.FS.Remove(name)
}

func (f faultyFS) List(name string) ([]env.FileInfo, error) {
	if err := f.disk.accessError("list", name); err != nil {
		return nil, err
	}
	return f.FS.List(name)
}

type faultyFile struct {
	osenv.File
	disk *faultyDisk
	name string
	size int64
}

func (f *faultyFile) WriteAt(position int64, pieces ...[]byte) error {
	data := slices.Concat(pieces...)
	if end := position + int64(len(data)); end > f.size {
		if err := f.disk.spaceError("write", f.name); err != nil {
			return errors.Join(f.File.WriteAt(position, data[:max(0, f.size-position)]), err)
		}
		f.size = end
	}
	return f.File.WriteAt(position, pieces...)
}

func (f *faultyFile) Truncate(size int64) error {
	if size > f.size {
		if err := f.disk.spaceError("truncate", f.name); err != nil {
			return err
		}
	}
	f.size = size
	return f.File.Truncate(size)
}

// machine is what stays when a node restarts: its folder, disk and address.
type machine struct {
	t       *testing.T
	disk    faultyDisk
	folder  string
	address string
	life    *server.Server
}

// begin starts the node.
func (m *machine) begin(change func(*broker.Config)) {
	m.t.Helper()
	node := broker.DefaultConfig()
	node.JournalFileBytes, node.JournalFiles = 1<<20, 4
	node.SegmentBytes, node.CheckpointBytes = 32<<10, 64<<10
	change(&node)
	var s *server.Server
	err := error(syscall.EADDRINUSE)
	// Another connection of this computer may use the node's former port for a while.
	for begun := time.Now(); errors.Is(err, syscall.EADDRINUSE) && time.Since(begun) < patience; {
		s, err = server.Start(server.Config{
			Node: node, Data: m.folder, Listen: m.address, Log: slog.New(slog.DiscardHandler), Disk: m.disk.wrap, Free: m.disk.free,
		})
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.life, m.address = s, s.Address()
}

// restartNode kills the node, and starts it on the same data.
func (m *machine) restartNode() {
	m.t.Helper()
	m.life.Kill()
	m.begin(func(*broker.Config) {})
}

// failure waits until the node has failed, and returns the cause.
func (m *machine) failure() error {
	m.t.Helper()
	select {
	case <-m.life.Failed():
		return m.life.Err()
	case <-time.After(patience):
		m.t.Fatalf("the node goes on; its disk refused %d times", m.disk.refused.Load())
		return nil
	}
}

// cluster is a cluster whose nodes run in this process, on disks that can fail.
type cluster struct {
	t        *testing.T
	machines []*machine
	client   *client.Client
	// values counts the produced records, so that each gets a value of its own.
	values atomic.Int64
}

// newCluster starts nodes, and creates topic "t". The topic has one partition, with a replica on
// each node.
func newCluster(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := &cluster{t: t}
	folder := t.TempDir()
	var bootstrap []string
	for i := range nodes {
		m := &machine{t: t, folder: filepath.Join(folder, fmt.Sprint(i)), address: "127.0.0.1:0"}
		m.begin(func(cfg *broker.Config) {
			if cfg.Init = i == 0; !cfg.Init {
				cfg.Join = []env.Endpoint{env.Endpoint(c.machines[0].address)}
			}
		})
		t.Cleanup(func() { m.life.Kill() })
		c.machines = append(c.machines, m)
		bootstrap = append(bootstrap, m.address)
	}
	cl, err := client.New(client.Config{Bootstrap: bootstrap})
	if err != nil {
		t.Fatal(err)
	}
	c.client = cl
	// t.Context is cancelled before cleanups run, so Close does not wait.
	t.Cleanup(func() { _ = cl.Close(t.Context()) })
	// A node joins as a learner of meta. Until it votes, the founder's death leaves meta without a majority.
	c.await("all nodes vote in meta", func() error {
		m, err := c.look(time.Second)
		if err == nil && (len(m.Nodes) != nodes || slices.ContainsFunc(m.Nodes, func(n *api.NodeInfo) bool { return !n.MetaVoter })) {
			err = fmt.Errorf("the nodes are %v", m.Nodes)
		}
		return err
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := cl.CreateTopic(ctx, "t", client.TopicOptions{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) await(what string, done func() error) {
	c.t.Helper()
	for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := done()
		if err == nil {
			return
		}
		if time.Since(begun) > patience {
			c.t.Fatalf("after %v still not: %s: %v", patience, what, err)
		}
	}
}

func (c *cluster) look(limit time.Duration) (*api.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	return c.client.Metadata(ctx)
}

// leader returns the machine whose node leads the partition.
func (c *cluster) leader() (leader *machine) {
	c.t.Helper()
	c.await("a leader", func() error {
		m, err := c.look(time.Second)
		if err != nil {
			return err
		}
		for _, n := range m.Nodes {
			for _, machine := range c.machines {
				if n.Id == m.Topics[0].Partitions[0].Leader && n.Address == machine.address {
					leader = machine
					return nil
				}
			}
		}
		return fmt.Errorf("none of ours")
	})
	return leader
}

// elect makes a machine's node the leader of the partition.
func (c *cluster) elect(m *machine) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	if err := c.client.ElectLeader(ctx, "t", 0, uint64(m.life.Node())); err != nil {
		c.t.Fatal(err)
	}
	c.await("the elected node leads", func() error {
		if leader := c.leader(); leader != m {
			return fmt.Errorf("%s does", leader.address)
		}
		return nil
	})
}

// producers append records until they are stopped, and remember the acknowledged ones.
type producers struct {
	stopping context.CancelFunc
	ended    sync.WaitGroup
	mu       sync.Mutex
	acked    map[string]int64 // value to offset
	unknown  int
}

func (c *cluster) produce(callers int) *producers {
	const recordBytes, limit = 2 << 10, 2 * time.Second
	ctx, stop := context.WithCancel(context.Background())
	p := &producers{stopping: stop, acked: make(map[string]int64)}
	c.t.Cleanup(p.stop)
	for range callers {
		p.ended.Go(func() {
			for ctx.Err() == nil {
				value := fmt.Sprintf("%0*d", recordBytes, c.values.Add(1))
				limited, cancel := context.WithTimeout(context.Background(), limit)
				offset, err := c.client.Produce(limited, "t", 0, client.Record{Value: []byte(value)})
				cancel()
				p.note(value, offset, err)
			}
		})
	}
	return p
}

func (p *producers) note(value string, offset int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.unknown++
		return
	}
	p.acked[value] = offset
}

func (p *producers) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.acked)
}

// awaitMore waits until the given number of further records is acknowledged.
func (c *cluster) awaitMore(p *producers, more int) {
	c.t.Helper()
	want := p.count() + more
	c.await(fmt.Sprintf("%d acknowledgements more", more), func() error {
		if n := p.count(); n < want {
			return fmt.Errorf("there are %d of %d", n, want)
		}
		return nil
	})
}

func (p *producers) stop() {
	p.stopping()
	p.ended.Wait()
}

// wantAll checks that every acknowledged record is at its offset, and that no value is in the log
// twice.
func (c *cluster) wantAll(p *producers) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	log := make(map[string]int64)
	for next := int64(0); ; {
		got, err := c.client.Fetch(ctx, "t", 0, next, client.FetchOptions{})
		if err != nil {
			c.t.Fatal(err)
		}
		if len(got.Messages) == 0 {
			break
		}
		for _, m := range got.Messages {
			if first, twice := log[string(m.Value)]; twice {
				c.t.Errorf("the record at offset %d stands at %d too", first, m.Offset)
			}
			log[string(m.Value)] = int64(m.Offset)
			next = int64(m.Offset) + 1
		}
	}
	for value, offset := range p.acked {
		if at, ok := log[value]; !ok || at != offset {
			c.t.Fatalf("the record acknowledged at offset %d is at %d (%t)", offset, at, ok)
		}
	}
	c.t.Logf("%d records acknowledged, %d unknown, %d in the log", len(p.acked), p.unknown, len(log))
}
