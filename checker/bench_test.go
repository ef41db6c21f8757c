package checker_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// BenchmarkCheck judges histories of three sizes. The middle size is that of a standard simulation.
func BenchmarkCheck(b *testing.B) {
	for _, steps := range []int{8_000, 30_000, 120_000} {
		h, facts := generate(1, shape{
			clients: 8, steps: steps, partitions: 4, batch: 3, unknown: 3, failing: 3, deletes: 1, most: 50, final: true,
		})
		counts := checker.Check(h, facts, checker.Options{}).Counts
		for name, f := range map[string]*checker.Facts{"facts": facts, "clients": nil} {
			b.Run(name, func(b *testing.B) {
				b.ReportMetric(float64(counts.Operations), "operations")
				b.ReportMetric(float64(counts.ReadRecords), "records")
				for b.Loop() {
					checker.Check(h, f, checker.Options{})
				}
			})
		}
	}
}

// BenchmarkMillion reads and judges a file with a million operations. Run it with -benchtime 1x.
func BenchmarkMillion(b *testing.B) {
	h, _ := generate(1, shape{clients: 50, steps: 3_000_000, partitions: 16, batch: 3, unknown: 1, failing: 1, most: 10, final: true})
	var file bytes.Buffer
	if err := h.Write(&file); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		h, err := histories.Read(bytes.NewReader(file.Bytes()))
		if err != nil {
			b.Fatal(err)
		}
		report := checker.Check(h, nil, checker.Options{})
		b.ReportMetric(float64(report.Counts.Operations), "operations")
	}
}

// BenchmarkGroup judges a consumer group on one partition. For every record, the history has a
// fetch, a note that the record is processed, a commit, and a read of the committed offset. The
// time must grow linearly with the history.
func BenchmarkGroup(b *testing.B) {
	for _, steps := range []int{2_000, 20_000} {
		b.Run(fmt.Sprint(steps), func(b *testing.B) {
			r := newReading()
			r.produce(steps)
			r.assigned(1, 0, false)
			for i := range steps {
				r.takes(1, 1)
				r.processed(1)
				r.commits(1, api.Offset(i+1))
				r.asks(api.Offset(i + 1))
			}
			for b.Loop() {
				if names := r.names(); len(names) > 0 {
					b.Fatal(names)
				}
			}
		})
	}
}

// BenchmarkTimes judges a history in which many ListOffsets search for the time stamp of the last
// record.
func BenchmarkTimes(b *testing.B) {
	for _, n := range []int{2_000, 20_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			r := newReading()
			call := histories.Call{Op: histories.Produce, Topic: topicOfGroup}
			for i := range n {
				call.Values = append(call.Values, histories.Value(i))
				call.Times = append(call.Times, int64(i))
			}
			r.do(r.producer, call, histories.Answer{})
			last := api.Offset(n - 1)
			for range n {
				r.do(r.producer,
					histories.Call{Op: histories.ListOffsets, Topic: topicOfGroup, Spec: api.OffsetSpec_AT_TIME, Time: int64(last)},
					histories.Answer{Offset: last, Found: true, Time: int64(last)})
			}
			for b.Loop() {
				if names := r.names(); len(names) > 0 {
					b.Fatal(names)
				}
			}
		})
	}
}

// BenchmarkOneOffset judges an illegal history in which every produce is acknowledged at offset 0,
// while fetches find the records at their real offsets. The time must grow linearly with the
// history.
func BenchmarkOneOffset(b *testing.B) {
	for _, n := range []int{2_000, 20_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			r := newReading()
			for i := range n {
				r.sends(0, histories.Value(i))
				r.fetched(api.Offset(i), histories.Value(i))
			}
			for b.Loop() {
				if names := r.names(); len(names) == 0 {
					b.Fatal("nothing is wrong")
				}
			}
		})
	}
}
