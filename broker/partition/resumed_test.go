package partition

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
)

func resumed(number uint64, p batch.Producer) []byte {
	data, _ := Batch(write(number, p, 1))
	return EncodeResumed(Tag{}, 0, 0, Write{Number: number, Batch: data})
}

func TestResumedBatches(t *testing.T) {
	s := New(api.IntegrityLevel-1, 1<<20)
	for _, step := range []struct {
		what    string
		command []byte
		code    api.Code
		base    api.Offset
	}{
		{"below the level", resumed(0, batch.Producer{ID: 7, Sequence: 5}), api.Code_INVALID_REQUEST, NoOffset},
		{"the level", command.EncodeLevel(Tag{}, 0, api.IntegrityLevel), 0, NoOffset},
		{"an unknown producer", resumed(0, batch.Producer{ID: 7, Sequence: 5}), 0, 0},
		{"a duplicate", resumed(0, batch.Producer{ID: 7, Sequence: 5}), 0, 0},
		{"an earlier batch", resumed(0, batch.Producer{ID: 7, Sequence: 4}), api.Code_DUPLICATE_SEQUENCE, NoOffset},
		{"a gap", resumed(0, batch.Producer{ID: 7, Sequence: 9}), 0, 1},
		{"the batch after it", write(0, batch.Producer{ID: 7, Sequence: 10}, 1), 0, 2},
		{"a transaction in a later epoch", resumed(1, batch.Producer{ID: 7, Epoch: 1, Sequence: 3}), 0, 3},
		{"its marker", marker(1, batch.Marker{Producer: 7, Epoch: 1}), 0, 4},
		{"the old epoch", resumed(0, batch.Producer{ID: 7, Sequence: 11}), api.Code_PRODUCER_FENCED, NoOffset},
	} {
		out := s.Apply(step.command)
		if s = restored(t, s); out.Code != step.code || out.Base != step.base {
			t.Fatalf("%s: %+v", step.what, out)
		}
	}
}

func TestFormatOfResumed(t *testing.T) {
	want := append(command.Append(nil, command.Head{Kind: 12}), 3, 2, 1, 'b')
	if got := EncodeResumed(Tag{}, 0, 2, Write{Number: 3, Batch: []byte("b")}); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestOpenTransactionKeepsItsProducer(t *testing.T) {
	s := New(api.IntegrityLevel, 1<<20)
	const open = 10
	for id := range api.ProducerID(open) {
		s.Apply(write(1, batch.Producer{ID: 1 + id}, 1))
	}
	for id := range api.ProducerID(MaxProducers) {
		s.Apply(write(0, batch.Producer{ID: open + 1 + id}, 1))
	}
	if out := s.Apply(write(1, batch.Producer{ID: 1, Sequence: 1}, 1)); out.Code != api.Code_OK || s.Knows(open+1) || s.KnownProducers() < MaxProducers-1 {
		t.Errorf("%+v, with %d producers", out, s.KnownProducers())
	}
}

func TestIdleProducersLeaveTheirNextSequence(t *testing.T) {
	const last = 3 * minDeparted
	s, now := New(api.IntegrityLevel, 1<<20), api.Milliseconds(0)
	for id := range api.ProducerID(last) {
		s.Apply(write(0, batch.Producer{ID: 1 + id}, 2))
	}
	for ; s.KnownProducers() > 0; now += logclock.MaxStep {
		s.Apply(EncodeRoll(Tag{}, now))
	}
	follows := func(id api.ProducerID, epoch api.Epoch, sequence api.Sequence) bool {
		return s.FollowsForgotten(batch.Info{Producer: id, Epoch: epoch, Sequence: sequence})
	}
	if !follows(last, 0, 2) || !follows(last-minDeparted, 0, 2) {
		t.Error("the next batch is not recognized")
	}
	if follows(last, 0, 1) || follows(last, 0, 3) || follows(last, 1, 2) || follows(last+1, 0, 2) {
		t.Error("another batch is taken for the next")
	}
	if follows(1, 0, 2) {
		t.Error("the oldest producer is still kept")
	}
}
