package availability

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// wire has what the messages between nodes say about bad luck in elections, and about replicas that
// have to copy a log.
type wire struct {
	ballots map[api.GroupID][]ballot
	// undelivered has the numbers of the batches with a ballot that have not arrived.
	undelivered map[uint64]bool
	// snapshots has the index of the last snapshot that each replica was offered.
	snapshots map[replica]api.Index
	// pieces has the id of each replica's last request for a piece of a segment, and deadlines the end of
	// each such request that has no answer.
	pieces    map[replica]uint64
	deadlines map[uint64]env.Time
}

type replica struct {
	group api.GroupID
	host  env.Endpoint
}

// ballot is a message of an election that was sent over a good link.
type ballot struct {
	at    env.Time
	batch uint64
	// candidacy is set in a request for a vote.
	candidacy candidacy
}

type candidacy struct{ replica, term uint64 }

func newWire() wire {
	return wire{
		ballots: make(map[api.GroupID][]ballot), undelivered: make(map[uint64]bool),
		snapshots: make(map[replica]api.Index), pieces: make(map[replica]uint64), deadlines: make(map[uint64]env.Time),
	}
}

// notePiece follows the requests with which replicas copy or repair segments.
func (w *wire) notePiece(from env.Endpoint, m *api.Message, now env.Time) {
	const timeout = 2 * env.Second
	if q := m.GetRequest(); q.GetCopySegment() != nil {
		w.pieces[replica{api.GroupID(q.GetCopySegment().GetGroup()), from}], w.deadlines[q.GetId()] = q.GetId(), now+timeout
	} else if a := m.GetResponse(); a != nil {
		delete(w.deadlines, a.GetId())
	}
}

// watched are the types of the messages that wire looks at.
var watched = []raftpb.MessageType{
	raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow, raftpb.MsgSnap,
}

// decodeWatched returns a raft message of a watched type, and nil for any other. The type is the
// first field, so most messages need no decoding.
func decodeWatched(data []byte) *raftpb.Message {
	const typeTag = 1 << 3
	if len(data) < 2 || data[0] != typeTag || !slices.Contains(watched, raftpb.MessageType(data[1])) {
		return nil
	}
	m := &raftpb.Message{}
	if proto.Unmarshal(data, m) != nil {
		return nil
	}
	return m
}

func (w *wire) noteBallot(id api.GroupID, m *raftpb.Message, b ballot) {
	if m.GetType() == raftpb.MsgVote {
		b.candidacy = candidacy{m.GetFrom(), m.GetTerm()}
	}
	w.ballots[id], w.undelivered[b.batch] = append(w.ballots[id], b), true
}

// setbacks counts what may have cost a group one more round of an election: each lost message, and
// each candidate but the first.
func (w *wire) setbacks(id api.GroupID, since env.Time) (n int) {
	var candidates []candidacy
	for _, b := range slices.Backward(w.ballots[id]) {
		if b.at < since {
			break
		}
		if w.undelivered[b.batch] {
			n++
		}
		if b.candidacy != (candidacy{}) && !slices.Contains(candidates, b.candidacy) {
			candidates = append(candidates, b.candidacy)
		}
	}
	return n + max(len(candidates)-1, 0)
}
