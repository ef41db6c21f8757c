package partition

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// recovered is a partition that is saved and restored after each command.
type recovered struct {
	*State
	t *testing.T
}

func newRecovered(t *testing.T) recovered { return recovered{New(api.SafetyLevel, 1<<20), t} }

func (r recovered) do(command []byte) Outcome {
	r.t.Helper()
	out := r.Apply(command)
	saved := r.Save()
	if err := r.Restore(saved); err != nil || !bytes.Equal(r.Save(), saved) {
		r.t.Fatalf("the state is not restored: %v", err)
	}
	return out
}

func (r recovered) append(age api.Milliseconds) Outcome {
	data, _ := batch.Encode([]batch.Record{{}}, batch.NoProducer, batch.Plain{})
	return r.do(EncodeProduce(Tag{}, 0, age, data))
}

func (r recovered) leap(age api.Milliseconds) {
	r.t.Helper()
	for _, step := range r.LeapToFloor() {
		if out := r.do(EncodeLeap(Tag{}, 0, age, step)); out.Code != api.Code_OK {
			r.t.Fatal(out.Message)
		}
	}
}

const someFloor api.Offset = 1_800_000_000_000_000

func TestRecordsWaitForTheLeap(t *testing.T) {
	r := newRecovered(t)
	r.append(0)
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 9, Offset: someFloor, Shares: []string{"queue"}}))
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 9, Offset: 2 * someFloor}))
	if out := r.append(0); out.Code != api.Code_NOT_READY || r.End() != 1 || r.Reach() != someFloor {
		t.Fatalf("before the leap, a batch gets %+v, and the log ends at %d of %d", out, r.End(), r.Reach())
	}

	stale := r.LeapToFloor()[0]
	r.leap(0)
	if out := r.do(EncodeLeap(Tag{}, 0, 0, stale)); out.Code == api.Code_OK {
		t.Error("a leap is taken twice")
	}
	if out := r.append(0); out.Base != someFloor {
		t.Errorf("the next batch gets %+v", out)
	}
	if all, behind := r.Distance(0, r.End()), r.Distance(600, r.End()); all != 2 || behind != 1 {
		t.Errorf("the lag is %d from the start, and %d from a lost offset; want 2 and 1", all, behind)
	}
	if shares := r.DescribeShares("queue", false); len(shares) != 1 || shares[0].Start != 1 || shares[0].Lag != 1 {
		t.Errorf("the share group has %v", shares)
	}
	if old, current := r.EndOfTerm(8, someFloor-1), r.EndOfTerm(9, r.End()); old != 1 || current != r.End() {
		t.Errorf("the terms end at %d and %d", old, current)
	}
}

// A clock that has gone back must not bring the floor below a former one.
func TestFloorIsFarAboveTheEnd(t *testing.T) {
	r := newRecovered(t)
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 1, Offset: someFloor}))
	r.leap(0)
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 2, Offset: FloorAt(-5, 2)}))
	if r.Reach() != someFloor+leastLeap {
		t.Errorf("the floor is %d", r.Reach())
	}
}

func TestRestoreFillsTheOffsetsBelowTheFloor(t *testing.T) {
	r := newRecovered(t)
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 1, Offset: someFloor}))
	data, _ := batch.Encode([]batch.Record{{}, {}}, batch.NoProducer, batch.Plain{})
	if out := r.do(EncodeRange(Tag{}, 0, 0, Range{Source: 7, To: 2, Batches: data})); out.Code != api.Code_OK {
		t.Fatal(out.Message)
	}
	r.leap(0)
	if out := r.append(0); out.Base != someFloor || r.RestoredEnd(7) != 2 {
		t.Errorf("the next batch gets %+v, and the restore has reached %d", out, r.RestoredEnd(7))
	}
}

// A reader at a lost offset is in range for as long as the first new record is there.
func TestRetentionKeepsALeapWithTheNextRecords(t *testing.T) {
	r := newRecovered(t)
	r.do(EncodeSettings(Tag{}, 0, Settings{Version: 1, SegmentBytes: 1 << 20, RetentionTime: 8000, RetentionBytes: NoLimit}))
	r.append(0)
	r.do(EncodeFloor(Tag{}, 0, Floor{Term: 1, Offset: someFloor}))
	r.leap(999)
	r.append(1001)
	if r.do(EncodeAge(Tag{}, 0, 9000)); r.LogStart() != 1 {
		t.Errorf("the log starts at %d", r.LogStart())
	}
	if r.do(EncodeAge(Tag{}, 0, 9001)); r.LogStart() != r.End() || len(r.Bounds().Leaps) > 0 {
		t.Errorf("in the end the log has %v", r.Bounds())
	}
}
