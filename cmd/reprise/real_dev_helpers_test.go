//go:build linux

package main_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// devCluster is a running "reprise dev", with the fields of its ready line.
type devCluster struct {
	Bootstrap, Registry, Data string
	Nodes, PID                int

	command *exec.Cmd
	stdin   io.Closer
	stderr  strings.Builder
	// clients stay open until the cluster stops, because leaving a group is no part of a first use.
	clients []*kgo.Client
}

// startDev runs "reprise dev" as a test's helper would, and returns when it is ready.
func startDev(t testing.TB, args ...string) *devCluster {
	t.Helper()
	d := &devCluster{}
	d.command = exec.Command(reprise.Path(t), append([]string{"dev", "--port", "0", "--json", "--until-stdin-closes"}, args...)...)
	d.command.Stderr = &d.stderr
	stdin, err := d.command.StdinPipe()
	must(t, err)
	stdout, err := d.command.StdoutPipe()
	must(t, err)
	must(t, d.command.Start())
	d.stdin = stdin
	t.Cleanup(func() {
		d.closeClients()
		stdin.Close()
		_ = d.command.Wait() // the test may have waited already
	})

	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err != nil {
		t.Fatalf("no ready line: %v\n%s", d.command.Wait(), &d.stderr)
	}
	must(t, json.Unmarshal(line, d))
	return d
}

// stop closes the standard input, and waits for the process to end.
func (d *devCluster) stop(t testing.TB) {
	t.Helper()
	d.closeClients()
	must(t, d.stdin.Close())
	if err := d.command.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, &d.stderr)
	}
}

func (d *devCluster) closeClients() {
	for _, cl := range d.clients {
		cl.Close()
	}
	d.clients = nil
}

// withClient calls use with a new Kafka client.
func (d *devCluster) withClient(t testing.TB, use func(context.Context, *kgo.Client), options ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(d.Bootstrap, ",")...), kgo.ProducerLinger(0))...)
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
	defer cancel()
	d.clients = append(d.clients, cl)
	use(ctx, cl)
}

// firstUses each use one feature of a cluster that has the topic orders. They must run in this order.
var firstUses = []struct {
	name string
	try  func(testing.TB, *devCluster)
}{
	{"produce", func(t testing.TB, d *devCluster) { d.produce(t, "orders", []byte("first")) }},
	{"group", func(t testing.TB, d *devCluster) {
		d.expectRecord(t, "first", kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	}},
	{"transaction", func(t testing.TB, d *devCluster) {
		d.withClient(t, func(ctx context.Context, cl *kgo.Client) {
			must(t, cl.BeginTransaction())
			must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("first")}).FirstErr())
			must(t, cl.EndTransaction(ctx, kgo.TryCommit))
		}, kgo.TransactionalID("writer"))
	}},
	{"share", func(t testing.TB, d *devCluster) {
		d.withClient(t, func(ctx context.Context, cl *kgo.Client) {
			q := kmsg.NewPtrIncrementalAlterConfigsRequest()
			q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig,
				ResourceName: "workers",
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
			}}
			_, err := q.RequestWith(ctx, cl)
			must(t, err)
		})
		d.expectRecord(t, "first", kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	}},
	{"new-topic", func(t testing.TB, d *devCluster) { d.produce(t, "unheard-of", []byte("first")) }},
	{"schema", func(t testing.TB, d *devCluster) {
		registry, err := sr.NewClient(sr.URLs(d.Registry))
		must(t, err)
		_, err = registry.RegisterSchema(t.Context(), "orders-value", sr.Schema{Schema: `"string"`}, -1, -1)
		must(t, err)
	}},
}

func (d *devCluster) produce(t testing.TB, topic string, value []byte, options ...kgo.Opt) {
	t.Helper()
	d.withClient(t, func(ctx context.Context, cl *kgo.Client) {
		must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
	}, append(options, kgo.AllowAutoTopicCreation())...)
}

// expectRecord checks the first record that a consumer with the options gets.
func (d *devCluster) expectRecord(t testing.TB, value string, options ...kgo.Opt) {
	t.Helper()
	d.withClient(t, func(ctx context.Context, cl *kgo.Client) {
		for {
			fetches := cl.PollFetches(ctx)
			must(t, fetches.Err())
			if records := fetches.Records(); len(records) > 0 {
				if got := string(records[0].Value); got != value {
					t.Errorf("the first record is %.20q, want %.20q", got, value)
				}
				return
			}
		}
	}, options...)
}

// folderBytes adds up the sizes of the files in a folder.
func folderBytes(t testing.TB, folder string) (sum int64) {
	t.Helper()
	must(t, filepath.WalkDir(folder, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	}))
	return sum
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
