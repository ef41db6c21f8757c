package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// plan is a worker's task. The type plan in worker/main.go describes the fields.
type plan struct {
	Bootstrap    []string
	User         string
	Password     string
	Topic, Group string
	Partitions   int
	Lease        time.Duration
	First        histories.Value
	Begun        histories.Time
	Events       string
}

// load is a group of workers that all use one topic. The workers are from several releases.
type load struct {
	t       *testing.T
	cluster *cluster
	plan    plan
	folder  string
	workers []*processtest.Process
	events  []string
}

func newLoad(c *cluster, topic string, partitions int) *load {
	return &load{t: c.T, cluster: c, folder: c.T.TempDir(), plan: plan{
		Bootstrap: c.Addresses(), User: c.Setup.User, Password: c.Setup.Password, Topic: topic, Group: "workers", Partitions: partitions, Begun: processtest.Now(),
	}}
}

// begin starts a worker process that is built with the client of release r.
func (l *load) begin(r *release) {
	l.t.Helper()
	const values = 1 << 32 // size of each worker's own range of record values
	p, number := l.plan, len(l.workers)+1
	p.First = histories.Value(number * values)
	p.Events = filepath.Join(l.folder, fmt.Sprintf("worker%d.jsonl", number))
	text, err := json.Marshal(p)
	if err != nil {
		l.t.Fatal(err)
	}
	w := r.worker.Start(l.t, p.Events+".log", string(text))
	l.workers, l.events = append(l.workers, w), append(l.events, p.Events)
	l.t.Cleanup(func() {
		const lines = 20
		if l.t.Failed() {
			l.t.Logf("worker %d (%s) said last:\n%s", number, r, w.LastLines(lines))
		}
	})
}

// goesOn waits until the consumer group has processed a new record in every partition.
func (l *load) goesOn() {
	l.t.Helper()
	m, err := l.cluster.Look(l.plan.Topic)
	if err != nil {
		l.t.Fatal(err)
	}
	for i := range l.plan.Partitions {
		end := int64(-1)
		processtest.Await(l.t, fmt.Sprintf("the group processes new records of partition %d", i), func() error {
			ctx, cancel := context.WithTimeout(context.Background(), processtest.Patience/4)
			defer cancel()
			if end < 0 {
				if end, err = l.cluster.Client.ListOffsets(ctx, l.plan.Topic, int32(i), api.OffsetSpec_LATEST); err != nil {
					end = -1
					return err
				}
			}
			partition := &api.GroupPartition{TopicId: m.Topics[0].Id, Topic: l.plan.Topic, Partition: int32(i)}
			offsets, err := l.cluster.Client.FetchOffsets(ctx, l.plan.Group, partition)
			if err == nil && offsets[0].GetOffset() <= end {
				err = fmt.Errorf("committed %d, and the end was %d", offsets[0].GetOffset(), end)
			}
			return err
		})
	}
}

// stop ends the workers and reads all partitions. Then it runs the checker on the workers'
// histories, merged with the history of that final read.
func (l *load) stop() {
	l.t.Helper()
	for _, w := range l.workers {
		w.Signal(syscall.SIGTERM)
	}
	for i, w := range l.workers {
		if code := w.Wait(); code != 0 {
			l.t.Errorf("worker %d ends with exit code %d", i+1, code)
		}
	}
	parts := []*histories.History{l.finalRead()}
	for _, name := range l.events {
		file, err := os.Open(name)
		if err != nil {
			l.t.Fatal(err)
		}
		defer file.Close()
		h, err := histories.Read(file)
		if err != nil {
			l.t.Fatal(err)
		}
		parts = append(parts, h)
	}
	least := checker.Thresholds{Operations: 300, Acknowledged: 100, FinalRead: true} // fewer would prove nothing
	if report := processtest.Judge(l.t, least, parts...); !slices.ContainsFunc(report.Groups, func(g checker.GroupReport) bool { return g.Handed > 0 }) {
		l.t.Error("the group was handed nothing")
	}
}

// finalRead reads every partition from start to end.
func (l *load) finalRead() *histories.History {
	l.t.Helper()
	var read histories.History
	history := client.NewHistory(func(e histories.Event) {
		if e.Call != nil {
			e.Call.Final = true
		}
		e.Time = processtest.Now() - l.plan.Begun
		read.Append(e)
	})
	cl := l.cluster.NewClient(client.Config{History: history})
	defer cl.Close(l.t.Context())
	for i := range l.plan.Partitions {
		processtest.ReadAll(l.t, cl, l.plan.Topic, i)
	}
	return &read
}
