package chaos

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// Two of three nodes are destroyed under load, and the third is recovered. It serves every record in
// its files, committed or not, and so do two new nodes without it. The destroyed nodes return and
// exit, although together they are a majority of the former cluster.
func TestLostMajority(t *testing.T) {
	d := &disaster{cluster: newCluster(t, 3), topic: "orders", acked: make(map[histories.Value]ack)}
	d.Command("topic", "create", d.topic, "--partitions", strconv.Itoa(disasterPartitions), "--replicas", "3")
	former, lost, survivor := d.Metadata().ClusterId, slices.Clone(d.Nodes[:2]), d.Nodes[2]
	d.destroyUnderLoad(lost)
	if code := survivor.Process.Terminate(); code != 0 {
		t.Fatalf("the survivor ended with exit code %d", code)
	}
	stored := d.valuesIn(d.files(survivor))

	d.recoverNode(survivor)
	d.Serve(survivor, "--join", lost[0].Address) // its settings are the old ones
	if d.Metadata().ClusterId == former {
		t.Errorf("the recovered cluster has the former one's id, %s", former)
	}
	logs := d.logs()
	d.checkRecovered(logs, stored)

	d.revive(lost[0])
	d.extend(logs)
	d.Join()
	d.Join()
	d.AwaitMetaVoters(3)
	d.awaitReplicas(3)
	d.revive(lost...)
	d.extend(logs)
	if nodes := d.Metadata().Nodes; len(nodes) != 3 {
		t.Errorf("the recovered cluster has the nodes %v", nodes)
	}

	survivor.Process.Kill()
	d.extend(logs)
}

const disasterPartitions = 3

// disaster is a cluster that loses its majority.
type disaster struct {
	*cluster
	topic string
	// sent is the last value that was produced.
	sent  atomic.Int64
	mu    sync.Mutex
	acked map[histories.Value]ack
}

func (d *disaster) produce(ctx context.Context, cl *client.Client, partition int) (ack, error) {
	value := histories.Value(d.sent.Add(1))
	offset, err := cl.Produce(ctx, d.topic, int32(partition), client.Record{Value: histories.Payload(value, payloadBytes)})
	return ack{partition, offset, value}, err
}

// destroyUnderLoad kills some nodes while producers write as fast as they can.
func (d *disaster) destroyUnderLoad(lost []*processtest.Node) {
	const producers, records = 12, 2000
	ctx, stop := context.WithCancel(d.T.Context())
	var ended sync.WaitGroup
	defer ended.Wait()
	defer stop()
	for i := range producers {
		cl := d.NewClient(client.Config{})
		ended.Go(func() { d.keepProducing(ctx, cl, i%disasterPartitions) })
	}
	d.Await("the load", func() error {
		if sent := d.sent.Load(); sent < records {
			return fmt.Errorf("%d records are sent", sent)
		}
		return nil
	})
	d.AwaitCaughtUp(d.Nodes[2])
	for _, n := range lost {
		n.Process.Kill()
	}
}

func (d *disaster) keepProducing(ctx context.Context, cl *client.Client, partition int) {
	for ctx.Err() == nil {
		if a, err := d.produce(ctx, cl, partition); err == nil {
			d.mu.Lock()
			d.acked[a.value] = a
			d.mu.Unlock()
		}
	}
}

// files reads a stopped node's folder. It leaves out the zeros that pad the journal.
func (d *disaster) files(n *processtest.Node) map[string]string {
	d.T.Helper()
	all := make(map[string]string)
	err := filepath.WalkDir(n.Data, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = string(bytes.TrimRight(data, "\x00"))
		return err
	})
	if err != nil {
		d.T.Fatal(err)
	}
	return all
}

// valuesIn searches files for the payloads that were sent. It decodes nothing, so it cannot share a
// mistake with the recovery.
func (d *disaster) valuesIn(files map[string]string) map[histories.Value]bool {
	const head = 16
	sent, found := make(map[string]histories.Value), make(map[histories.Value]bool)
	for value := range histories.Value(d.sent.Load() + 1) {
		sent[string(histories.Payload(value, payloadBytes)[:head])] = value
	}
	for _, data := range files {
		for data += withoutTags(data); len(data) >= head; data = data[1:] {
			if value, ok := sent[data[:head]]; ok {
				found[value] = true
			}
		}
	}
	return found
}

// withoutTags drops the first byte of each sector. In the journal, that byte interrupts a payload.
func withoutTags(data string) string {
	var rest []byte
	for sector := range slices.Chunk([]byte(data), 512) {
		rest = append(rest, sector[1:]...)
	}
	return string(rest)
}

// recoverNode makes a cluster of one stopped node. Without a confirmation, nothing may change.
func (d *disaster) recoverNode(n *processtest.Node) {
	d.T.Helper()
	before := d.files(n)
	if o := processtest.Reprise.Run(d.T, "", "recover", "--data", n.Data); o.Code == 0 || !maps.Equal(before, d.files(n)) {
		d.T.Fatalf("without --yes, the command succeeded or changed a file: %+v", o)
	}
	d.T.Log(processtest.Must(d.T, processtest.Reprise.Command(d.T, "recover", "--data", n.Data, "--yes"), ""))
	d.Nodes = []*processtest.Node{n}
	d.Client = d.NewClient(client.Config{})
}

func (d *disaster) logs() (all [][]histories.Record) {
	for partition := range disasterPartitions {
		all = append(all, processtest.ReadAll(d.T, d.Client, d.topic, partition))
	}
	return all
}

// checkRecovered checks that logs have each stored value once, and at its offset if it was acknowledged.
func (d *disaster) checkRecovered(logs [][]histories.Record, stored map[histories.Value]bool) {
	d.T.Helper()
	d.T.Logf("%d records were acknowledged, and the survivor stored %d", len(d.acked), len(stored))
	for partition, log := range logs {
		if len(log) == 0 {
			d.T.Errorf("partition %d is empty", partition)
		}
		for i, r := range log {
			a, acked := d.acked[r.Value]
			if r.Corrupt || r.Offset != api.Offset(i) || !stored[r.Value] || acked && a != (ack{partition, int64(i), r.Value}) {
				d.T.Fatalf("record %d of partition %d is %+v; stored and not read before: %t; acknowledged as %+v", i, partition, r, stored[r.Value], a)
			}
			delete(stored, r.Value)
		}
	}
	if len(stored) > 0 {
		d.T.Errorf("the survivor stored these values, and does not serve them: %v", slices.Sorted(maps.Keys(stored)))
	}
}

// extend adds a record to each partition and to its log. The partitions must then equal the logs.
func (d *disaster) extend(logs [][]histories.Record) {
	d.T.Helper()
	for partition := range logs {
		a, err := d.produce(d.T.Context(), d.Client, partition)
		if err != nil {
			d.T.Fatal(err)
		}
		logs[partition] = append(logs[partition], histories.Record{Offset: api.Offset(a.offset), Value: a.value})
	}
	for partition, log := range d.logs() {
		if !slices.Equal(log, logs[partition]) {
			d.T.Fatalf("the %d records of partition %d differ from the %d that it must have", len(log), partition, len(logs[partition]))
		}
	}
}

// revive starts destroyed nodes on their old folders, and waits until they have exited.
func (d *disaster) revive(nodes ...*processtest.Node) {
	d.T.Helper()
	for _, n := range nodes {
		d.Serve(n)
	}
	for _, n := range nodes {
		if code := n.Process.Wait(); code != removed {
			d.T.Errorf("%v has returned, and ended with exit code %d", n, code)
		}
	}
}

// awaitReplicas waits until every node knows that each group has a number of voters.
func (d *disaster) awaitReplicas(want int) {
	d.T.Helper()
	for _, n := range d.Nodes {
		d.Await(fmt.Sprintf("%d voters in each group of %v", want, n), func() error {
			state, err := d.Describe(n)
			settled := slices.DeleteFunc(state.GetGroups(), func(g *api.GroupStatus) bool { return len(g.Voters) != want || len(g.VotersOutgoing) > 0 })
			if err == nil && len(settled) <= disasterPartitions {
				return fmt.Errorf("only %d groups have them", len(settled))
			}
			return err
		})
	}
}
