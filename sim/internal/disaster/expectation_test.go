package disaster

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

// A partition has inherited one letter, and its preview said that it would end at offset 1.
func TestOnlyADeadLetterTopicGrowsAndOnlyByLetters(t *testing.T) {
	letter := batch.Record{Headers: []batch.Header{{Key: api.DeadLetterTopicHeader, Value: []byte("log")}}}
	other := workloads.KeyedRecord(1, histories.Payload(7, 20), false)
	type log = map[api.Offset]batch.Record
	for name, c := range map[string]struct {
		takesLetters         bool
		log                  log
		end                  api.Offset
		endFits, recordsPass bool
	}{
		"no growth":                   {true, log{0: letter}, 1, true, true},
		"letters":                     {true, log{0: letter, 1: letter, 2: letter}, 3, true, true},
		"another record":              {true, log{0: letter, 1: other}, 2, false, false},
		"a record between letters":    {true, log{0: letter, 1: letter, 2: other, 3: letter}, 4, false, false},
		"an offset without a record":  {true, log{0: letter, 2: letter}, 3, false, true},
		"the inherited letter is cut": {true, log{}, 0, false, true},
		"a new letter for the old":    {true, log{1: letter}, 2, true, false},
		"another topic stays":         {false, log{0: letter}, 1, true, true},
		"another topic gets a letter": {false, log{0: letter, 1: letter}, 2, false, false},
		"another topic gets a record": {false, log{0: letter, 1: other}, 2, false, false},
	} {
		e := &expectation{
			Partition:    &meta.Partition{Topic: &meta.Topic{Name: "t"}},
			records:      make(map[api.Offset]histories.Record),
			end:          1,
			takesLetters: c.takesLetters,
			committed:    func(at api.Offset) batch.Record { return c.log[at] },
			nextRecord:   withoutGaps,
		}
		e.expect(0, letter)
		answer := core.Result{Next: c.end}
		for at := range c.end {
			if r, found := c.log[at]; found {
				answer.Records = append(answer.Records, core.Record{Offset: at, Record: r})
			}
		}

		if got := e.mayEndAt(c.end); got != c.endFits {
			t.Errorf("%s: the end %d fits: %t, want %t", name, c.end, got, c.endFits)
		}
		err := e.checkRecords(0, answer, func(api.Offset) bool { return false })
		if (err == nil) != c.recordsPass {
			t.Errorf("%s: the judge of the records says %v", name, err)
		}
	}
}

// The stable offset of an answer is below the log's end. Only letters that came after the answer excuse that.
func TestOnlyNewLettersExcuseALowStableOffset(t *testing.T) {
	letter := batch.Record{Headers: []batch.Header{{Key: api.DeadLetterTopicHeader, Value: []byte("log")}}}
	log := []batch.Record{letter, workloads.KeyedRecord(1, histories.Payload(7, 20), false), letter}
	e := &expectation{end: 1, takesLetters: true, committed: func(at api.Offset) batch.Record { return log[at] }, nextRecord: withoutGaps}
	for name, c := range map[string]struct {
		stable, end api.Offset
		excused     bool
	}{
		"a new letter":                        {2, 3, true},
		"an open transaction before a letter": {1, 3, false},
		"an inherited letter":                 {0, 1, false},
	} {
		if got := e.hasOnlyNewLetters(c.stable, c.end); got != c.excused {
			t.Errorf("%s: excused: %t", name, got)
		}
	}
}

func withoutGaps(from api.Offset) api.Offset { return from }

func TestOnlyNewLettersExcuseALeap(t *testing.T) {
	const floor = 1 << 40
	letter := batch.Record{Headers: []batch.Header{{Key: api.DeadLetterTopicHeader, Value: []byte("log")}}}
	for excused, record := range map[bool]batch.Record{true: letter, false: workloads.KeyedRecord(1, histories.Payload(7, 20), false)} {
		e := &expectation{
			end: 1, takesLetters: true,
			committed:  func(api.Offset) batch.Record { return record },
			nextRecord: func(from api.Offset) api.Offset { return max(from, floor) },
		}
		if got := e.mayEndAt(floor + 1); got != excused {
			t.Errorf("with %v after the leap, the end fits: %t", record, got)
		}
	}
}
