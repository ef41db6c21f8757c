package diskspeed

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

const (
	ms         = env.Millisecond
	stallLimit = 2000 * ms
)

// timed is a meter with a clock, and a journal that syncs one batch after the other.
type timed struct {
	Meter
	now env.Time
}

func (m *timed) sync(times ...env.Time) Speed {
	for _, took := range times {
		m.Journal(m.now, m.batch, true)
		m.now += took
		m.Journal(m.now, m.batch+1, false)
	}
	return m.Speed(m.now, stallLimit)
}

func TestAnOutlierCountsOnlyUntilTheNextSync(t *testing.T) {
	var m timed
	if got := m.sync(ms, ms, 900*ms).Sync; got != 900*ms {
		t.Errorf("right after the outlier: %d ms", got/ms)
	}
	if got := m.sync(ms).Sync; got != ms {
		t.Errorf("one sync later: %d ms", got/ms)
	}
	if got := m.sync(700*ms, ms, ms).Sync; got != 700*ms {
		t.Errorf("after a second slow sync: %d ms", got/ms)
	}
	if got := m.sync(ms, ms, ms, ms).Sync; got != ms {
		t.Errorf("after the recovery: %d ms", got/ms)
	}
}

func TestCallsCountBeforeTheyReturn(t *testing.T) {
	var m Meter
	m.Journal(0, 1, false)
	m.Journal(500*ms, 1, true)
	m.BeginRead(600*ms, 1)
	m.BeginRead(700*ms, 2)
	m.BeginRead(800*ms, 3)
	m.Journal(900*ms, 1, true)
	m.EndRead(900*ms, 1)
	m.EndRead(900*ms, 99)

	want := Speed{Read: 300 * ms, SyncWait: 1500 * ms, ReadWait: 1300 * ms}
	if got := m.Speed(2000*ms, stallLimit); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	m.Journal(2000*ms, 2, false)
	if got := m.Speed(2700*ms, stallLimit); !got.Stalled || got.SyncWait != 0 {
		t.Errorf("with a read that hangs: %+v", got)
	}
}

func TestProbesAreRareOnASlowDisk(t *testing.T) {
	var m timed
	m.sync(ms, 400*ms)
	if !m.NeedsSync(m.now+leastIdle, false) {
		t.Error("no probe tells whether the slow sync was an outlier")
	}
	m.sync(400 * ms)
	if m.NeedsSync(m.now+3000*ms, false) || !m.NeedsSync(m.now+3200*ms, false) {
		t.Error("the pause is not eight syncs long")
	}
}

func TestBeats(t *testing.T) {
	for _, c := range []struct {
		name        string
		this, other Speed
		want        bool
	}{
		{"quick and slow", Speed{Sync: 2 * ms}, Speed{Sync: 200 * ms}, true},
		{"both quick", Speed{}, Speed{Sync: 30 * ms}, false},
		{"one flush and two", Speed{Sync: 1000 * ms}, Speed{Sync: 2000 * ms}, false},
		{"a sync hangs", Speed{Sync: 1000 * ms}, Speed{SyncWait: 5000 * ms}, true},
		{"both hang", Speed{SyncWait: 4000 * ms}, Speed{SyncWait: 5000 * ms}, false},
		{"busy with reads", Speed{}, Speed{Read: 150 * ms}, false},
		{"a read hangs", Speed{Sync: 5 * ms}, Speed{ReadWait: 2000 * ms}, true},
	} {
		if got := c.this.Beats(c.other); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestSpeedSurvivesItsMessage(t *testing.T) {
	want := Speed{Sync: ms, Read: 2 * ms, SyncWait: 3 * ms, ReadWait: 4 * ms, Stalled: true}
	var m api.DiskSpeed
	want.Encode(&m)
	if got := Decode(&m); got != want {
		t.Errorf("got %+v", got)
	}
}
