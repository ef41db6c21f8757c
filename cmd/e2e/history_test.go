package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// plan is a worker's task. The type plan in worker/main.go describes the fields.
type plan struct {
	Bootstrap    []string
	User         string
	Password     string
	Topic, Group string
	Partitions   int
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
	workers []*process
	events  []string
}

func newLoad(c *cluster, topic string, partitions int) *load {
	return &load{t: c.t, cluster: c, folder: c.t.TempDir(), plan: plan{
		Bootstrap: c.addresses(), User: c.user, Password: c.password, Topic: topic, Group: "workers", Partitions: partitions, Begun: machineTime(),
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
	w := launch(l.t, p.Events+".log", r.worker, string(text))
	l.workers, l.events = append(l.workers, w), append(l.events, p.Events)
	l.t.Cleanup(func() {
		const lines = 20
		if l.t.Failed() {
			l.t.Logf("worker %d (%s) said last:\n%s", number, r, w.lastLines(lines))
		}
	})
}

// goesOn waits until the consumer group has processed a new record in every partition.
func (l *load) goesOn() {
	l.t.Helper()
	m, err := l.cluster.look(l.plan.Topic)
	if err != nil {
		l.t.Fatal(err)
	}
	for i := range l.plan.Partitions {
		end := int64(-1)
		await(l.t, fmt.Sprintf("the group processes new records of partition %d", i), func() error {
			ctx, cancel := context.WithTimeout(context.Background(), patience/4)
			defer cancel()
			if end < 0 {
				if end, err = l.cluster.client.ListOffsets(ctx, l.plan.Topic, int32(i), api.OffsetSpec_LATEST); err != nil {
					end = -1
					return err
				}
			}
			partition := &api.GroupPartition{TopicId: m.Topics[0].Id, Topic: l.plan.Topic, Partition: int32(i)}
			offsets, err := l.cluster.client.FetchOffsets(ctx, l.plan.Group, partition)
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
		if err := w.command.Process.Signal(syscall.SIGTERM); err != nil {
			l.t.Error(err)
		}
	}
	for i, w := range l.workers {
		if code := w.wait(); code != 0 {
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
	judge(l.t, merge(parts))
}

// finalRead reads every partition from start to end.
func (l *load) finalRead() *histories.History {
	l.t.Helper()
	var read histories.History
	history := client.NewHistory(func(e histories.Event) {
		if e.Call != nil {
			e.Call.Final = true
		}
		e.Time = machineTime() - l.plan.Begun
		read.Append(e)
	})
	cl, err := client.New(client.Config{Bootstrap: l.plan.Bootstrap, User: l.plan.User, Password: l.plan.Password, History: history})
	if err != nil {
		l.t.Fatal(err)
	}
	defer cl.Close(l.t.Context())
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*patience)
	defer cancel()
	for i := range l.plan.Partitions {
		for next := int64(0); ; {
			got, err := cl.Fetch(ctx, l.plan.Topic, int32(i), next, client.FetchOptions{MaxBytes: math.MaxInt32})
			if err != nil {
				l.t.Fatal(err)
			}
			if len(got.Messages) == 0 {
				break
			}
			next = int64(got.Messages[len(got.Messages)-1].Offset) + 1
		}
	}
	return &read
}

// judge checks a history for violations of the product's guarantees.
func judge(t *testing.T, h *histories.History) {
	t.Helper()
	report := checker.Check(h, nil, checker.Options{Thresholds: checker.Thresholds{
		Operations: 300, Acknowledged: 100, FinalRead: true, // fewer would prove nothing
	}})
	t.Logf("checker: %s: %+v", report.Verdict, report.Counts)
	handed := 0
	for _, g := range report.Groups {
		handed += g.Handed
	}
	if handed == 0 {
		t.Error("the group was handed nothing")
	}
	if report.Verdict == checker.Pass {
		return
	}
	t.Errorf("verdict %s: %q", report.Verdict, report.Reasons)
	for _, a := range report.Anomalies[:min(len(report.Anomalies), 10)] {
		t.Errorf("%s at %s/%d: %s", a.Name, a.Topic, a.Partition, a.Message)
	}
	if file, err := os.Create(filepath.Join(t.ArtifactDir(), "history.jsonl")); err == nil {
		defer file.Close()
		t.Logf("the history is in %s: %v", file.Name(), h.Write(file))
	}
}

// merge merges the histories of several processes on one machine, ordered by time.
func merge(parts []*histories.History) *histories.History {
	all, next := &histories.History{}, histories.Process(0)
	for _, part := range parts {
		first := next
		for _, e := range part.Events {
			if e.Process >= 0 {
				e.Process += first
				next = max(next, e.Process+1)
			}
			all.Append(e)
		}
	}
	slices.SortStableFunc(all.Events, func(a, b histories.Event) int { return cmp.Compare(a.Time, b.Time) })
	for i := range all.Events {
		all.Events[i].Index = histories.Index(i)
	}
	return all
}

// machineTime reads a monotonic clock that all processes of the machine share.
func machineTime() histories.Time {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err)
	}
	return histories.Time(time.Duration(now.Nano()))
}
