package oracle_test

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
)

func TestForecastsThatHoldAreChecked(t *testing.T) {
	l, held := newDirectLab(t, 1, 1), 0
	l.Traced = func(node env.Endpoint, e trace.Event) {
		if e.Name == "forecasts held" {
			held++
		}
		l.oracle.Traced(node, e)
	}
	l.work()
	l.want("")
	if s := l.oracle.Stats(); held < 100 || s.Acks < 75 {
		t.Errorf("forecasts held %d times, and the oracle has checked %+v", held, s)
	}
}

func TestForecastIsNoCommittedEntry(t *testing.T) {
	l := newDirectLab(t, 1, 1)
	l.Traced = nil
	l.produce(40)
	l.want(oracle.AckNotCommitted)
}

// Only a start may erase an applied header, and only that of the journal's first extent.
func TestAnotherHeaderIsErased(t *testing.T) {
	l := newDirectLab(t, 1, 1)
	l.produce(12)
	l.want("")

	d := l.Disk(names[1])
	file := segment.File{Segment: 1}.Name(l.view(names[1]).Folder)
	whole := d.Contents(file)
	last := 0
	for rest := whole; len(rest) > 0; {
		last = len(whole) - len(rest)
		_, rest, _ = segment.DecodeFrame(l.group(), rest)
	}
	empty := bytes.Repeat([]byte{0}, int(segment.FrameBytes(nil)))
	l.oracle.Called(names[1], disk.Operation{Kind: disk.Write, Name: file, Position: int64(last), Data: empty})
	l.want(oracle.LogMismatch)
}
