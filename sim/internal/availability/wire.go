package availability

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// wire has what the messages between nodes say about bad luck in elections.
type wire struct {
	ballots map[api.GroupID][]ballot
	// undelivered has the numbers of the batches with a ballot that have not arrived.
	undelivered map[uint64]bool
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
	return wire{ballots: make(map[api.GroupID][]ballot), undelivered: make(map[uint64]bool)}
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
