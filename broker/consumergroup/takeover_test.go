package consumergroup

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// A recovered shard drops its members once, and keeps staged offsets, which a truncation lowers.
func TestReopenAndTruncation(t *testing.T) {
	const floor = 2 * api.FencingEpochs
	var tag command.Tag
	s, p := New(api.IntegrityLevel, 1<<20), Partition{Topic: 2, Number: 3}
	joining := EncodeJoin(tag, 0, "g", Join{Session: MinSession, Rebalance: MinSession, Topics: []string{"t"}})
	s.Apply(EncodeStage(tag, 0, "g", &Stage{Producer: transaction.Producer{ID: 7}, Number: 1, Offsets: []Offset{{Partition: p, Offset: 9}}}))
	old := s.Apply(joining).Member
	s.Apply(EncodeReopen(tag, 0, floor))
	next := s.Apply(joining).Member
	s.Apply(EncodeReopen(tag, 0, floor))
	if old.ID == 0 || s.Has("g", old.ID) || !s.Has("g", next.ID) || next.ID <= floor || next.Epoch <= floor {
		t.Errorf("members %+v and %+v leave the groups %+v", old, next, s.Groups())
	}
	s.Apply(EncodeTruncation(tag, 0, Truncation{Group: 1, Partition: p, End: 4}))
	if err := statediff.Restore(s, New(0, 0)); err != nil {
		t.Fatal(err)
	}
	s.Apply(EncodeMarker(tag, 0, &api.WriteMarkerRequest{ProducerId: 7, Number: 1, Commit: true}))
	if o, _ := s.Committed("g", p); o.Offset != 4 {
		t.Errorf("the offset is %d, want 4", o.Offset)
	}
}

func TestEncodingsOfTakeover(t *testing.T) {
	var tag command.Tag
	for _, test := range []struct{ got, want []byte }{
		{EncodeTruncation(tag, 0, Truncation{Group: 1, Partition: Partition{Topic: 2, Number: 3}, End: 4}), append(head(30, tag, 0, ""), 1, 2, 3, 4)},
		{EncodeReopen(tag, 0, 5), append(head(31, tag, 0, ""), 5)},
	} {
		if !bytes.Equal(test.got, test.want) {
			t.Errorf("got %x, want %x", test.got, test.want)
		}
		if New(api.IntegrityLevel-1, 1<<20).Apply(test.got).Code == api.Code_OK {
			t.Errorf("%x is applied below its level", test.got)
		}
	}
}
