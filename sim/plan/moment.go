package plan

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Moment is the event for which a fault waits. The fault begins to wait at its planned time, and is
// injected Fault.Delay microseconds after the event.
type Moment string

// AtOnce: the fault strikes at its planned time.
const AtOnce Moment = ""

// Moments that name one step of the protocol. The fault waits for the first such step. If none comes
// within two seconds, it strikes all the same, unless the plan is Strict.
const (
	// Syncing: the target requests a sync.
	Syncing Moment = "syncing"
	// Proposing: the target sends new entries to a follower.
	Proposing Moment = "proposing"
	// Asking: the target asks its followers whether it still leads. It does so before it answers a
	// read.
	Asking Moment = "asking"
	// Voting: a node votes for a candidate. The fault hits the voter.
	Voting Moment = "voting"
	// Elected: a node becomes the leader. The fault hits this node.
	Elected Moment = "elected"
	// Copying triggers the fault when a node starts to copy a snapshot of any group. The fault hits
	// that node, unless Target.Role is set and selects another.
	Copying Moment = "copying"
	// Mending triggers the fault when a node finds a damaged segment of any group.
	Mending Moment = "mending"
	// Beginning: a member of the consumer group begins to read a partition. The fault hits this
	// member.
	Beginning Moment = "beginning"
)

// Moments that reach every step of a node. The fault waits for occurrence Fault.Nth of Fault.Event,
// and does not strike without it. Only the events of Target.Node count, if that is set. The fault hits
// the node of the event, unless Target.Role selects another.
const (
	// Tracing: a node traces the event. If the target names a partition or the meta group, only the
	// events of that raft group count. LetterSent also counts for the partition to which the letters go.
	Tracing Moment = "tracing"
	// Calling: a node calls its disk to create, write, truncate, remove or sync.
	Calling Moment = "calling"
	// Starting: a node that has started since the planned time makes its Nth call of any such kind.
	// With Nth 0, the moment is the start itself. There is no Event.
	Starting Moment = "starting"
	// Sending: a node sends a raft message of a type, such as MsgSnap, or is sent a request of a kind,
	// such as commit_offsets. A fault for clients waits for a client's request, and hits that client.
	Sending Moment = "sending"
	// Recovering: the recovery after a LostMajority makes its Nth call to a disk, counted over all its
	// attempts. There is no Event, and the fault's time does not matter.
	Recovering Moment = "recovering"
	// Waiting: a node holds state while it waits. Event names such a window, and there is no Nth. The fault
	// strikes only while the window is open, and hits its node, partition or client. Faults that wait for the
	// same window strike one after the other.
	Waiting Moment = "waiting"
)

// LongWrite is the event of Calling at which a power failure can tear a batch of the journal: a write of
// more than one sector to a file that is no segment.
const LongWrite = "long-write"

// SegmentSync is the event of Calling for the sync of a segment. Most other syncs are the journal's.
const SegmentSync = "segment-sync"

// Aimed reports whether a fault never strikes without the moment's event.
func (m Moment) Aimed() bool { return slices.Contains(aimed, m) }

var aimed = []Moment{Tracing, Calling, Starting, Sending, Recovering, Waiting}

// Events lists the values of Fault.Event for the moment. It is nil if the moment takes none.
func (m Moment) Events() []string {
	switch m {
	case Tracing:
		// "raft warns" is no step of a node: it stands for whichever warning a rate limit lets through.
		return slices.DeleteFunc(trace.Names(), func(name string) bool { return name == "raft warns" })
	case Waiting:
		return windowNames()
	case Calling:
		return []string{"create", "write", "truncate", "remove", "sync", LongWrite, SegmentSync}
	case Sending:
		events := api.RequestKinds()
		for _, t := range peerMessages {
			events = append(events, t.String())
		}
		return events
	}
	return nil
}

// peerMessages lists the types of raft messages that replicas send to each other.
var peerMessages = []raftpb.MessageType{
	raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgSnap, raftpb.MsgTimeoutNow,
	raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp,
}

var moments = append([]Moment{Syncing, Proposing, Asking, Voting, Elected, Copying, Mending, Beginning}, aimed...)

// checkMoment returns an error for a fault that waits for something that cannot happen.
func (f *Fault) checkMoment() error {
	switch events := f.Moment.Events(); {
	case f.Moment != AtOnce && !slices.Contains(moments, f.Moment):
		return fmt.Errorf("there is no moment %q; the moments are %v", f.Moment, moments)
	case events == nil && f.Event != "":
		return fmt.Errorf("event %q needs the moment %s, %s, %s or %s", f.Event, Tracing, Calling, Sending, Waiting)
	case events != nil && !slices.Contains(events, f.Event):
		return fmt.Errorf("the moment %s has no event %q; its events are %q", f.Moment, f.Event, events)
	case f.Nth < 0 || f.Nth > maxCount || f.Nth > 0 && !f.Moment.Aimed():
		return fmt.Errorf("nth %d; from 0 to %d is possible, with the moments %v", f.Nth, maxCount, aimed)
	case f.Moment == Waiting && f.Nth > 0:
		return fmt.Errorf("the moment %s takes no nth; give the fault a later time", Waiting)
	case f.Moment == Recovering && !slices.Contains(interruptions, f.Kind):
		return fmt.Errorf("the moment %s is only for the kinds %v", Recovering, interruptions)
	case f.Delay > int64(maxTime)*1000:
		return fmt.Errorf("delay_us %d is more than a day", f.Delay)
	}
	return nil
}

// Trigger describes the event for which a fault waits, such as "disk call 7 of a start". It
// is the moment's name unless the moment is Aimed.
func (f *Fault) Trigger() string {
	switch {
	case f.Moment == Syncing:
		return "a sync begins"
	case f.Moment == Starting && f.Nth == 0:
		return "its start"
	case f.Moment == Starting:
		return fmt.Sprintf("disk call %d of a start", f.Nth)
	case f.Moment == Recovering:
		return fmt.Sprintf("disk call %d of the recovery", max(f.Nth, 1))
	case f.Moment == Waiting:
		return fmt.Sprintf("the window %s is open", f.Event)
	case f.Moment.Aimed():
		return fmt.Sprintf("%s %q, occurrence %d", f.Moment, f.Event, max(f.Nth, 1))
	}
	return string(f.Moment)
}

// HitsClient reports whether a fault of the kind hits the process of a client.
func (k Kind) HitsClient() bool { return k == CrashClient || k == PauseClient || k == ClientClock }

// MayHit reports whether a moment may pick the client with a number for the fault.
func (f *Fault) MayHit(client int) bool {
	return client == f.Client || client >= 0 && f.Client == 0 && !f.OnlyClient
}
