package cluster

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

const (
	// NotRestored: a node reported that it had restored a file that is still damaged.
	NotRestored oracle.Name = "not-restored"
	// OwnDamage: a node found damage in a log that no fault has touched. So the node itself has a
	// bug in writing or reading, which a repair from other replicas would hide.
	OwnDamage oracle.Name = "own-damage"
	// CopyWentBack: a node that copies a replica's log reports fewer copied bytes than before.
	CopyWentBack oracle.Name = "copy-went-back"
	// CopiedTooFast: a node copies segments from other nodes faster than its limit allows.
	CopiedTooFast oracle.Name = "copied-too-fast"
	// PhantomLag: a node reports that a consumer group lags by more records than there are.
	PhantomLag oracle.Name = "phantom-lag"
)

// reports checks what a node reports about itself.
type reports struct {
	run  *testbed.Run
	host *world.Host
	// damaged has the files that the node found damaged, with their DamageCount at that time.
	damaged map[string]int
	// copied is how many bytes the node has copied since it last started, by raft group.
	copied map[api.GroupID]int64
	// requested counts the bytes of other nodes' segments that this node has requested lately.
	requested leakyBucket
	throttled throttled
	// leapUntil: until this time the node may exceed its copy rate, because its clock jumps forward
	// when a Freeze fault ends.
	leapUntil env.Time
	// alarms holds the "no majority" warnings that the node has raised since its start and not yet
	// cleared. It maps the trace event that will clear a warning to the one that raised it.
	alarms map[string]string
}

func newReports(run *testbed.Run, host *world.Host) *reports {
	return &reports{run: run, host: host, damaged: make(map[string]int)}
}

// restart forgets the copy progress and the alarms that the node reported before it restarted.
func (r *reports) restart() {
	r.requested = leakyBucket{at: r.run.World.Agenda.Now()} // a new process does not know what the last one copied
	r.throttled = throttled{asked: make(map[uint64]env.Time)}
	r.copied, r.alarms = make(map[api.GroupID]int64), make(map[string]string)
}

// alarmEnds maps each event that reports a lost majority to the event that ends the alarm.
var alarmEnds = map[string]string{
	"the meta group has no majority": "the meta group has a majority again",
	"partitions have no majority":    "all partitions have a majority again",
}

// traced handles a trace event of the node.
func (r *reports) traced(e trace.Event) {
	if end := alarmEnds[e.Name]; end != "" {
		r.alarms[end] = e.Name
	}
	delete(r.alarms, e.Name)
	switch e.Name {
	case testbed.CopyBegun:
		delete(r.copied, e.Group)
	case testbed.DamageFound:
		r.damaged[e.File] = r.host.Disk.DamageCount(e.File)
		if !r.host.Disk.Had(disk.AnyHarm, path.Dir(e.File)+"/") {
			r.run.FailAbout(OwnDamage, r.about().In(e.Group).File(e.File),
				"%s finds %s damaged, but no fault has touched that log", r.host.Name, e.File)
		}
	case "damaged segment restored":
		r.checkRestored(e)
	}
}

// about returns the subject of a false report of the node.
func (r *reports) about(aspects ...oracle.Aspect) oracle.Subject {
	return oracle.About(aspects...).On(r.host.Name)
}

// Alarms lists the node's current alarms. An alarm says that a majority is lost.
func (n *Node) Alarms() []string { return slices.Sorted(maps.Values(n.reports.alarms)) }

// checkRestored checks on the disk that a node has really repaired a file. It skips the check if
// the file was damaged again meanwhile.
func (r *reports) checkRestored(e trace.Event) {
	if d := r.host.Disk; d.Damaged(e.File, e.Bytes) && !r.run.Excuses().Use(excuse.FaultyFile, d.DamageCount(e.File) > r.damaged[e.File]) {
		r.run.FailAbout(NotRestored, r.about().In(e.Group).File(e.File),
			"%s says that it has restored %s, whose first %d bytes are not as they were written", r.host.Name, e.File, e.Bytes)
	}
}

// checkProgress checks that the number of bytes that the node has copied of a replica's log never
// decreases, and never exceeds the size of the copy.
func (r *reports) checkProgress(views []broker.GroupView) {
	for i := range views {
		v := &views[i]
		if v.CopyBytes == 0 {
			continue
		}
		if before := r.copied[v.Group]; v.Copied < before || v.Copied > v.CopyBytes {
			r.run.FailAbout(CopyWentBack, r.about().In(v.Group),
				"%s reports %d of %d bytes of group %d as copied, and reported %d of the same copy before", r.host.Name, v.Copied, v.CopyBytes, v.Group, before)
		}
		r.copied[v.Group] = v.Copied
	}
}

// checkLag checks that no consumer group is behind by more records than the node has.
func (r *reports) checkLag(b *broker.Node) {
	if !b.Serves() {
		return
	}
	there := uint64(0)
	for _, p := range b.Partitions() {
		if p.Topic != api.GroupsTopic && !p.Restoring {
			there += uint64(p.LogEnd - p.LogStart)
		}
	}
	for _, g := range b.ConsumerGroups() {
		if g.Lag > there {
			r.run.FailAbout(PhantomLag, r.about(oracle.Consumers),
				"%s says that group %q is behind by %d records, but all its partitions hold only %d%s",
				r.host.Name, g.Group, g.Lag, there, r.describeOffsets(b, g.Group))
		}
	}
}

// describeOffsets lists a group's committed offsets, each with the bounds of the node's log.
func (r *reports) describeOffsets(b *broker.Node, group string) (text string) {
	for _, o := range r.run.Oracle.CommittedOffsets(group) {
		for _, p := range b.Partitions() {
			if t := r.run.Oracle.Meta().TopicByName(p.Topic); t != nil && t.ID == o.Partition.Topic && p.Partition == o.Partition.Number {
				text += fmt.Sprintf("; %s/%d is committed up to %d, starts at %d and ends at %d", p.Topic, p.Partition, o.Offset, p.LogStart, p.LogEnd)
			}
		}
	}
	return text
}

// checkCopyRate counts a request for length bytes of another node's segment, and fails the run if
// the node copies faster than the configured rate. It tolerates:
//   - a rate that is 10% higher, because the node's clock may be fast;
//   - a burst of one full-sized request (piece bytes) plus 250 ms worth of data;
//   - another 250 ms worth after the node's clock was frozen, because it then jumps forward.
func (r *reports) checkCopyRate(length, piece int64) {
	limit, now := r.run.Plan.Config.CopyRate, r.run.World.Agenda.Now()
	if limit == 0 {
		return
	}
	rate := limit * 11 / 10
	r.requested.add(now, rate, length)
	most := rate/4 + piece
	if now < r.leapUntil {
		most += rate / 4
	}
	if ahead := r.requested.bytes; ahead > most {
		r.run.FailAbout(CopiedTooFast, r.about(),
			"%s may copy %d bytes a second, and has asked for %d bytes beyond that rate; %d are tolerated", r.host.Name, limit, ahead, most)
	}
}

// leakyBucket measures how far a stream of bytes is ahead of an allowed rate.
type leakyBucket struct {
	bytes int64
	at    env.Time
}

// add removes the bytes that the rate has allowed since the last call, and adds new ones.
func (b *leakyBucket) add(now env.Time, rate, bytes int64) {
	leaked := rate * int64((now-b.at)/env.Microsecond) / int64(env.Second/env.Microsecond)
	b.bytes, b.at = max(b.bytes-leaked, 0)+bytes, now
}
