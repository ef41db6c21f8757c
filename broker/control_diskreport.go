package broker

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file holds what the operator is told of a slow or hanging disk. Only hangWait leads to a decision.

// DiskCall is a call to the file system that has not returned.
type DiskCall struct {
	// Kind is a noun such as "sync" or "read". File is the name in the data folder, or "" for the folder itself.
	Kind, File string
	// Wait is how long ago the call began.
	Wait env.Time
}

const (
	// A disk shows a symptom while the journal's syncs take slowSync or reads take slowRead, and while any
	// one call has waited for slowCall. The last is the longest, because the sync or the removal of a
	// whole segment may take a second on a good disk.
	slowSync = 250 * env.Millisecond
	slowRead = 500 * env.Millisecond
	slowCall = 2 * env.Second
	// A disk counts as slow after settleTime of symptoms, and as well again after as long without any. So
	// neither a single late call nor a pause of the process raises an alarm.
	settleTime = 3 * env.Second
	// hangTime is how long one call must have waited for the disk to count as hanging. A sync on a disk
	// that is merely slow can take several flushes of 2 s.
	hangTime = 10 * env.Second
)

// diskReporter judges the node's disk for the log, the metrics and 'cluster status'.
type diskReporter struct {
	*self
	speeds *diskSpeeds
	// oldest is the call that had waited longest at the last tick.
	oldest DiskCall
	// slow is the verdict. contrary is how long the disk has behaved otherwise.
	slow     bool
	contrary env.Time
	// slowSince is the tick of the last verdict that the disk is slow, and toldHang is set once a hang was logged since then.
	slowSince uint64
	toldHang  bool
}

// watch is called once a tick, also while the node starts.
func (r *diskReporter) watch() {
	r.oldest = r.oldestCall()
	speed := r.speeds.own
	hasSymptom := speed.SyncTime() >= slowSync || speed.ReadTime() >= slowRead || r.oldest.Wait >= slowCall
	if hasSymptom == r.slow {
		r.contrary = 0
	} else {
		r.contrary += r.cfg.Tick
	}
	if r.contrary >= settleTime {
		r.changeVerdict()
	}

	if r.state() == api.DiskHealth_HANGS && !r.toldHang {
		r.toldHang = true
		r.trace(trace.Event{Level: trace.Warn, Name: "disk hangs", Detail: r.trouble()})
	}
}

// oldestCall prefers the view of the machine, which has every kind of call, and no time spent in a queue.
func (r *diskReporter) oldestCall() DiskCall {
	speed := r.speeds.own
	switch {
	case r.speeds.askOldest != nil:
		return r.speeds.askOldest()
	case speed.ReadWait > speed.SyncWait:
		return DiskCall{Kind: "read", File: "a file", Wait: speed.ReadWait}
	}
	return DiskCall{Kind: "sync", File: "the journal", Wait: speed.SyncWait}
}

func (r *diskReporter) changeVerdict() {
	r.slow = !r.slow
	r.contrary = 0
	if r.slow {
		r.slowSince = r.clock.ticks
		r.toldHang = false
		r.trace(trace.Event{Level: trace.Warn, Name: "disk is slow", Detail: r.trouble()})
		return
	}
	// Both verdicts come settleTime late, so the time between them is right.
	lasted := env.Time(r.clock.ticks-r.slowSince) * r.cfg.Tick
	r.trace(trace.Event{Level: trace.Info, Name: "disk is no longer slow", Detail: "after " + inSeconds(lasted)})
}

func (r *diskReporter) state() api.DiskHealth_State {
	switch {
	case !r.slow:
		return api.DiskHealth_WELL
	case r.oldest.Wait >= hangTime:
		return api.DiskHealth_HANGS
	}
	return api.DiskHealth_SLOW
}

// hangWait returns how long the oldest call has waited if the disk hangs, and otherwise 0.
func (r *diskReporter) hangWait() env.Time {
	if r.state() != api.DiskHealth_HANGS {
		return 0
	}
	return r.oldest.Wait
}

// trouble describes the symptoms of a disk that counts as slow.
func (r *diskReporter) trouble() string {
	if !r.slow {
		return ""
	}
	var symptoms []string
	speed := r.speeds.own
	waits := r.oldest.Wait >= slowCall
	if waits {
		file := cmp.Or(r.oldest.File, "the data folder")
		symptoms = append(symptoms, fmt.Sprintf("the %s of %s has not returned for %s", r.oldest.Kind, file, inSeconds(r.oldest.Wait)))
	}
	// The age of a call that still waits is no news then.
	syncs := speed.SyncTime()
	reads := speed.ReadTime()
	if waits {
		syncs = speed.Sync
		reads = speed.Read
	}
	if syncs >= slowSync {
		symptoms = append(symptoms, "syncs take "+inSeconds(syncs))
	}
	if reads >= slowRead {
		symptoms = append(symptoms, "reads take "+inSeconds(reads))
	}
	return cmp.Or(strings.Join(symptoms, ", "), "until a moment ago")
}

// health describes the disk as of the last tick.
func (r *diskReporter) health() *api.DiskHealth {
	speed := r.speeds.own
	state := r.state()
	return &api.DiskHealth{
		State:        state,
		Trouble:      r.trouble(),
		SyncMs:       int64(speed.SyncTime() / env.Millisecond),
		ReadMs:       int64(speed.ReadTime() / env.Millisecond),
		WaitMs:       int64(r.oldest.Wait / env.Millisecond),
		BlocksWrites: state == api.DiskHealth_HANGS && speed.SyncWait >= hangTime,
	}
}

func inSeconds(t env.Time) string {
	const tenth = 100 * env.Millisecond
	tenths := (t + tenth/2) / tenth
	return fmt.Sprintf("%d.%d s", int64(tenths/10), int64(tenths%10))
}

// DiskHealth says whether the node's disk is slow or hangs. The node need not serve yet.
func (n *Node) DiskHealth() *api.DiskHealth { return n.diskReporter.health() }
