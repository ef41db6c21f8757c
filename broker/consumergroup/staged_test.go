package consumergroup

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/transaction"
)

var stagedAt = Partition{Topic: 1}

// stageCommand stages an offset of group "g" for producer 1.
func stageCommand(number api.TransactionNumber, offset api.Offset, who *api.KafkaMember) []byte {
	return EncodeStage(command.Tag{}, 0, "g", &Stage{
		Producer: transaction.Producer{ID: 1}, Number: number, Kafka: who, Offsets: []Offset{{Partition: stagedAt, Offset: offset}},
	})
}

func markerCommand(number uint64, commit bool) []byte {
	return EncodeMarker(command.Tag{}, 0, &api.WriteMarkerRequest{ProducerId: 1, Number: number, Commit: commit})
}

var stagingSteps = []struct {
	what      string
	data      []byte
	code      api.Code
	committed api.Offset
}{
	{"a stage below the level", stageCommand(1, 1, nil), api.Code_INVALID_REQUEST, 0},
	{"the level", command.EncodeLevel(command.Tag{}, 0, api.TransactionLevel), api.Code_OK, 0},
	{"a marker without offsets", markerCommand(1, false), api.Code_OK, 0},
	{"a stage after its marker", stageCommand(1, 1, nil), api.Code_COORDINATOR_UNAVAILABLE, 0},
	{"a stage", stageCommand(2, 4, nil), api.Code_OK, 0},
	{"a join", EncodeJoin(command.Tag{}, 0, "g", Join{Session: MinSession, Rebalance: MinSession, Topics: []string{"t"}}), api.Code_OK, 0},
	{"a stage without a member", stageCommand(2, 6, nil), api.Code_GROUP_NOT_EMPTY, 0},
	{"a stage of a former member", stageCommand(2, 6, &api.KafkaMember{Id: "x", Generation: 1}), api.Code_UNKNOWN_MEMBER, 0},
	{"Kafka's stage without a member", stageCommand(2, 5, &api.KafkaMember{Generation: -1}), api.Code_OK, 0},
	{"the last member's leave", EncodeLeave(command.Tag{}, 0, "g", 1), api.Code_OK, 0},
	{"a deletion", EncodeDelete(command.Tag{}, 0, "g"), api.Code_GROUP_NOT_EMPTY, 0},
	{"a reset", EncodeReset(command.Tag{}, 0, "g", nil), api.Code_GROUP_NOT_EMPTY, 0},
	{"a deletion of offsets", EncodeDeleteOffsets(command.Tag{}, 0, &api.DeleteOffsetsRequest{Group: "g"}), api.Code_GROUP_NOT_EMPTY, 0},
	{"a plain commit", EncodeCommit(command.Tag{}, 0, "g", Commit{Offsets: []Offset{{Partition: stagedAt, Offset: 9}}}), api.Code_OK, 9},
	{"a late marker", markerCommand(1, false), api.Code_OK, 9},
	{"the marker", markerCommand(2, true), api.Code_OK, 5},
	{"the next stage", stageCommand(3, 7, nil), api.Code_OK, 5},
	{"a repeated marker", markerCommand(2, true), api.Code_OK, 5},
	{"an abort", markerCommand(3, false), api.Code_OK, 5},
	{"the last deletion", EncodeDelete(command.Tag{}, 0, "g"), api.Code_OK, 0},
}

func TestStagedOffsets(t *testing.T) {
	s := New(api.KafkaLevel, 0)
	for _, step := range stagingSteps {
		out, size := s.Apply(step.data), s.Bytes()
		if err := s.Restore(s.Save()); err != nil || s.Bytes() != size {
			t.Fatalf("after %s: %d bytes are restored as %d: %v", step.what, size, s.Bytes(), err)
		}
		if o, _ := s.Committed("g", stagedAt); out.Code != step.code || o.Offset != step.committed {
			t.Fatalf("%s: %v and offset %d, want %v and %d", step.what, out.Code, o.Offset, step.code, step.committed)
		}
	}
}

func TestStagedOffsetsDoNotExpire(t *testing.T) {
	s := New(api.TransactionLevel, 0)
	s.Apply(stageCommand(1, 5, nil))
	for now := api.Milliseconds(0); now < 2*Retention; now += logclock.MaxStep {
		s.Apply(EncodeDelete(command.Tag{}, now, "other"))
	}
	s.Apply(markerCommand(1, true))
	s.Apply(EncodeDelete(command.Tag{}, 2*Retention, "other"))
	if o, _ := s.Committed("g", stagedAt); o.Offset != 5 {
		t.Errorf("offset %d, want 5", o.Offset)
	}
}

// Any command turns any accepted state with staged offsets into one that can be restored.
func FuzzStaging(f *testing.F) {
	s := New(api.KafkaLevel, 0)
	for _, step := range stagingSteps {
		f.Add(s.Save(), step.data)
		s.Apply(step.data)
	}
	f.Fuzz(func(t *testing.T, saved, data []byte) {
		s := New(api.TransactionLevel, 0)
		_ = s.Restore(saved) // a refused state leaves the empty one
		s.Apply(data)
		if err := s.Restore(s.Save()); err != nil {
			t.Fatal(err)
		}
	})
}
