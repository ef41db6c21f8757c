package checker_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// fetched records a fetch that returns the values at consecutive offsets, starting at from.
func (r *reading) fetched(from api.Offset, values ...histories.Value) {
	answer := histories.Answer{HighWatermark: from + api.Offset(len(values))}
	for i, v := range values {
		answer.Records = append(answer.Records, histories.Record{Offset: from + api.Offset(i), Value: v})
	}
	r.do(r.recorder.NewProcess(), call(histories.Fetch, from), answer)
}

// sends records a produce of the values that is acknowledged at the given offset.
func (r *reading) sends(offset api.Offset, values ...histories.Value) {
	r.do(r.recorder.NewProcess(), histories.Call{Op: histories.Produce, Topic: topicOfGroup, Values: values}, histories.Answer{Offset: offset})
}

// Each of these histories has the values 100 to 105 at the offsets 0 to 5, and then one thing goes
// wrong. The field want is the first line of the checker's explanation.
var spoiled = []struct {
	name string
	run  func(*reading)
	want string
}{
	{"another record is at the offset of an acknowledged one", func(r *reading) {
		r.sends(6, 7)
		r.sends(6, 8)
		r.fetched(6, 8)
	},
		`Verdict: fail. lost-write in t/0: value 7 was acknowledged at offset 6 by operation 2 (process 1: produce 7 -> offset 6), and value 8 stood there for operation 6 (process 3: fetch at 6 -> offset 6).`},
	{"an unknown value is at the offset of an acknowledged one", func(r *reading) {
		r.fetched(0, 100, 101, 999, 103, 104, 105)
	},
		`Verdict: fail. lost-write in t/0: value 102 was acknowledged at offset 2 by operation 0 (process 0: produce 100..105 (6) -> offset 0), and value 999 stood there for operation 2 (process 1: fetch at 0 -> offsets 0..5 (6)).`},
	{"the neighbour's value is at the offset of an acknowledged one", func(r *reading) {
		r.fetched(0, 100, 101, 103, 103, 104, 105)
	},
		`Verdict: fail. lost-write in t/0: value 102 was acknowledged at offset 2 by operation 0 (process 0: produce 100..105 (6) -> offset 0), and value 103 stood there for operation 2 (process 1: fetch at 0 -> offsets 0..5 (6)).`},
	{"two records changed places", func(r *reading) {
		r.fetched(0, 100, 102, 101, 103, 104, 105)
	},
		`Verdict: fail. swapped in t/0: values 102 and 101 changed places: value 102 stood at offset 2 for operation 0 (process 0: produce 100..105 (6) -> offset 0) and at offset 1 for operation 2 (process 1: fetch at 0 -> offsets 0..5 (6)).`},
	{"a record was acknowledged at a wrong offset", func(r *reading) {
		r.sends(5, 7)
		r.fetched(5, 105, 7)
	},
		`Verdict: fail. moved in t/0: value 7 stood at offset 5 for operation 2 (process 1: produce 7 -> offset 5) and at offset 6 for operation 4 (process 2: fetch at 5 -> offsets 5..6 (2)).`},
	{"a record is there twice", func(r *reading) {
		r.fetched(0, 100, 101, 102, 103, 104, 105, 101)
	},
		`Verdict: fail. duplicate in t/0: value 101 stood at offset 1 for operation 0 (process 0: produce 100..105 (6) -> offset 0) and at offset 6 for operation 2 (process 1: fetch at 0 -> offsets 0..6 (7)).`},
	{"a record is read before it is sent", func(r *reading) {
		r.fetched(6, 7)
		r.sends(6, 7)
	},
		`Verdict: fail. future-read in t/0: operation 2 (process 1: fetch at 6 -> offset 6) returned value 7 before it was sent by operation 4 (process 2: produce 7 -> offset 6).`},
	{"an end is told before the record is sent", func(r *reading) {
		r.latest(7)
		r.sends(6, 7)
	},
		`Verdict: fail. future-end in t/0: operation 4 (process 1: produce 7 -> offset 6) appended at offset 6, though operation 2 (process 0: list latest -> 7), which was over before, had shown an end of at least 7.`},
	{"an end is told that was never there", func(r *reading) { r.latest(9) },
		`Verdict: fail. future-end in t/0: operation 2 (process 0: list latest -> 9) had shown that the log goes beyond offset 6, and no produce can have put a record there in time.`},
	{"an offset is left out", func(r *reading) { r.sends(7, 7) },
		`Verdict: fail. offset-gap in t/0: operation 2 (process 1: produce 7 -> offset 7) had shown that the log goes beyond offset 6, and no produce can have put a record there in time.`},
	{"a record stands before one that was there when it was sent", func(r *reading) {
		r.sends(7, 7)
		r.sends(6, 8)
	},
		`Verdict: fail. misordered-send in t/0: operation 4 (process 2: produce 8 -> offset 6) appended at offset 6, though operation 2 (process 1: produce 7 -> offset 7), which was over before, had shown an end of at least 8.`},
	{"an end is inside a batch", func(r *reading) { r.latest(3) },
		`Verdict: fail. end-inside-batch in t/0: operation 2 (process 0: list latest -> 3) was told the end 3, which is inside the batch of operation 0 (process 0: produce 100..105 (6) -> offset 0) (offsets 0 to 5).`},
	{"the end goes back, and later two records change places", func(r *reading) {
		r.sends(6, 7)
		r.sends(7, 8)
		r.latest(7)
		r.fetched(0, 101, 100)
	},
		`Verdict: fail. swapped in t/0: values 101 and 100 changed places: value 101 stood at offset 1 for operation 0 (process 0: produce 100..105 (6) -> offset 0) and at offset 0 for operation 8 (process 3: fetch at 0 -> offsets 0..1 (2)).`},
}

// The first line of the checker's explanation says what went wrong.
func TestSpoiled(t *testing.T) {
	for _, c := range spoiled {
		r := newReading()
		r.produce(6)
		c.run(r)
		report := checker.Check(&r.h, nil, checker.Options{})
		var text bytes.Buffer
		if err := checker.Explain(&text, &r.h, &report); err != nil {
			t.Fatal(err)
		}
		if first, _, _ := strings.Cut(text.String(), "\n"); first != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s\n%s", c.name, first, c.want, text.String())
		}
	}
}
