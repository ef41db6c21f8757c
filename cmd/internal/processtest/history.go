//go:build linux

package processtest

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Now reads a monotonic clock that all processes of the machine share.
func Now() histories.Time {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err)
	}
	return histories.Time(now.Nano())
}

// ReadAll is like Messages, for records whose values are payloads of a history.
func ReadAll(t *testing.T, cl *client.Client, topic string, partition int) (list []histories.Record) {
	t.Helper()
	for _, m := range Messages(t, cl, topic, partition) {
		list = append(list, histories.ParsePayload(m.Offset, m.Value))
	}
	return list
}

// Messages reads a partition from start to end.
func Messages(t *testing.T, cl *client.Client, topic string, partition int) []client.Message {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*Patience)
	defer cancel()
	next, err := cl.ListOffsets(ctx, topic, int32(partition), api.OffsetSpec_EARLIEST)
	if err != nil {
		t.Fatal(err)
	}
	var list []client.Message
	for {
		got, err := cl.Fetch(ctx, topic, int32(partition), next, client.FetchOptions{MaxBytes: math.MaxInt32})
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Messages) == 0 {
			return list
		}
		list = append(list, got.Messages...)
		next = int64(list[len(list)-1].Offset) + 1
	}
}

// Judge merges the histories of several processes, which count the time from the same moment. It
// saves the result as an artifact of the test. The test fails unless both the checker and
// "reprise-sim check" pass the saved history.
func Judge(t *testing.T, least checker.Thresholds, parts ...*histories.History) checker.Report {
	t.Helper()
	path := filepath.Join(t.ArtifactDir(), "history.jsonl")
	h, err := saveAndRead(path, merge(parts))
	if err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	report := checker.Check(h, nil, checker.Options{Thresholds: least})
	t.Logf("checker: %s in %v: %+v", report.Verdict, time.Since(begun).Round(time.Millisecond), report.Counts)
	if len(report.Groups) > 0 {
		var all checker.GroupReport
		for _, g := range report.Groups {
			all.Commits, all.Reads, all.Spells, all.Handed = all.Commits+g.Commits, all.Reads+g.Reads, all.Spells+g.Spells, all.Handed+g.Handed
		}
		t.Logf("groups in %d partitions: %d commits, %d reads of offsets, %d spells of members, %d records handed out",
			len(report.Groups), all.Commits, all.Reads, all.Spells, all.Handed)
	}
	if report.Verdict != checker.Pass {
		t.Errorf("verdict %s of %s: %q", report.Verdict, path, report.Reasons)
		for _, a := range report.Anomalies[:min(len(report.Anomalies), 10)] {
			t.Errorf("%s at %s/%d: %s", a.Name, a.Topic, a.Partition, a.Message)
		}
	}
	if out := Simulator.Run(t, "", "check", path); out.Code != 0 {
		t.Errorf("reprise-sim check: exit code %d\n%s%s", out.Code, out.Output, out.Errors)
	}
	return report
}

// merge orders the events of several histories by time, and gives their processes distinct numbers.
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

// saveAndRead writes a history to a file, and returns it as it is read from there.
func saveAndRead(path string, h *histories.History) (*histories.History, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(h.Write(file), file.Close()); err != nil {
		return nil, err
	}
	if file, err = os.Open(path); err != nil {
		return nil, err
	}
	defer file.Close()
	return histories.Read(file)
}
