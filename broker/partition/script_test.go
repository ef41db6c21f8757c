package partition

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// TestScripts runs the scripts in testdata/*.txt, each on an empty partition. Each command is
// followed by ---- and its answer. The commands are:
//
//	produce id=N epoch=N seq=N count=N
//		appends a batch; without a producer id, the batch is not idempotent
//	trim before=N
//		deletes the records below offset N
//	settings version=N [segment=N] [time=N] [bytes=N]
//		sets the segment size and the retention limits; an omitted limit means unlimited
//	age ms=N
//		advances the clock that retention uses by N ms
//	wait minutes=N
//		advances the leader's wall clock, applying a no-op command each minute
//	jump minutes=N
//		advances the leader's wall clock without applying any command
//	restart
//		saves the state, and restores it into a new State
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &story{t: t, state: New(0, 0)}
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string { return s.run(d.Cmd, d.CmdArgs) })
	})
}

type story struct {
	t      *testing.T
	state  *State
	now    api.Milliseconds
	age    api.Milliseconds
	number uint64
}

func (s *story) run(name string, given []datadriven.CmdArg) string {
	var id, epoch, seq, count, before, minutes, version, segment, ms int64
	var time, bytes int64 = NoLimit, NoLimit
	for _, arg := range given {
		to := map[string]*int64{"id": &id, "epoch": &epoch, "seq": &seq, "count": &count,
			"before": &before, "minutes": &minutes,
			"version": &version, "segment": &segment, "time": &time, "bytes": &bytes, "ms": &ms}[arg.Key]
		if to == nil {
			s.t.Fatalf("no such argument: %s", arg)
		}
		if _, err := fmt.Sscan(arg.Vals[0], to); err != nil {
			s.t.Fatalf("%s: %v", arg, err)
		}
	}
	s.number++
	tag := Tag{Origin: 1, Number: s.number}
	switch name {
	case "produce":
		return s.apply(EncodeProduce(tag, s.now, s.age, headerOnlyBatch(id, epoch, seq, count)))
	case "trim":
		return s.apply(EncodeTrim(tag, s.now, api.Offset(before)))
	case "settings":
		return s.apply(EncodeSettings(tag, s.now, Settings{
			Version: uint64(version), SegmentBytes: uint64(segment), RetentionTime: api.Milliseconds(time), RetentionBytes: bytes,
		}))
	case "age":
		s.age += api.Milliseconds(ms)
		return s.apply(EncodeAge(tag, s.now, s.age))
	case "wait":
		for range minutes {
			s.now += logclock.MaxStep
			s.state.Apply(EncodeTrim(tag, s.now, 0))
		}
	case "jump":
		s.now += api.Milliseconds(minutes) * logclock.MaxStep
	case "restart":
		restarted := New(0, 0)
		if err := statediff.Restore(s.state, restarted); err != nil {
			s.t.Fatal(err)
		}
		s.state = restarted
	default:
		s.t.Fatalf("no such command: %s", name)
	}
	return fmt.Sprintf("start=%d end=%d producers=%d", s.state.LogStart(), s.state.End(), s.state.producers.Len())
}

func (s *story) apply(command []byte) string {
	out := s.state.Apply(command)
	if out.Tag.Number != s.number {
		s.t.Fatalf("tag %v, want %d", out.Tag, s.number)
	}
	if out.Code != api.Code_OK {
		if out.Base != NoOffset || out.Count != 0 || out.Duplicate {
			s.t.Fatalf("an error with an offset: %+v", out)
		}
		return fmt.Sprintf("%s: %s", out.Code, out.Message)
	}
	text := fmt.Sprintf("OK base=%d count=%d start=%d", out.Base, out.Count, out.LogStart)
	if out.Duplicate {
		text += " duplicate"
	}
	return text
}
