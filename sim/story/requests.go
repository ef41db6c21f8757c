package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/adversary"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// requests describes the requests of operators and of the rogue client, and the messages between
// hosts that the failure names.
type requests struct {
	*facts
	// lastUser is the user that an operator changed last.
	lastUser string
	told     tally
}

func newRequests(f *facts) *requests { return &requests{facts: f, told: tally{}} }

// exchange returns a description and a relevance score for response e and its request. The score is
// 0 unless the request changed a user, topic or replica involved in the failure, or came from a
// misbehaving client that the failure is about.
func (r *requests) exchange(e *recording.Event) (string, int) {
	q := r.answered[e.Answers]
	if q == nil {
		return "", 0
	}
	worth := 0
	if q.Host == rogue && r.about.names(rogue) && !r.about.stuck() {
		if r.aboutOtherMember(e) {
			return "", 0
		}
		worth = aLot
		if r.unrelatedRefusal(e) {
			return "", 0
		}
	} else if e.Succeeds() {
		worth = r.changeWorth(q)
	}
	if worth == 0 {
		return "", 0
	}
	request, answer := q.Text+parts(q), e.Detail
	if names := nodeNames(r.recording, q.Call.Nodes); len(names) > 0 {
		request += ", where " + strings.Join(names, " and ")
	}
	if q.Asks(recording.ReplicaChanged) {
		return r.told.lowerIfRepeated(worth, fmt.Sprintf("%s reports to %s that the replicas of %s have changed", q.Host, e.Host, r.about.partition))
	}
	if name := q.Call.Name; q.Asks(recording.CreateTopic) && e.Succeeds() && r.about.partition != Place(name, recording.NumberOf(r.about.partition)) {
		if legend, first := r.told.once(worth, fmt.Sprintf("; %[1]s.1 is the first topic of this name, %[1]s.2 the second", name)); first > 0 && q.Host != rogue {
			answer += legend
		}
	}
	return shorten(fmt.Sprintf("%s asks %s: %s -> %s", q.Host, e.Host, request, answer)), worth
}

// unrelatedRefusal reports whether a response, well before the failure, refuses a request as
// invalid or misdirected. The rogue client sends many such requests on purpose. If the failure is
// that a node accepted a bad request, earlier refusals are unrelated whatever their error code.
func (r *requests) unrelatedRefusal(e *recording.Event) bool {
	if e.Call == nil {
		return false
	}
	if r.about.name == adversary.BadInputTaken && e.At < r.endTime()-env.Millisecond {
		return e.Call.Code != api.Code_OK
	}
	return e.At < r.endTime()-burst && slices.Contains(routineRefusals, e.Call.Code)
}

// routineRefusals are the errors of a request that is invalid, or sent to the wrong node.
var routineRefusals = []api.Code{api.Code_UNKNOWN_TOPIC_OR_PARTITION, api.Code_INVALID_REQUEST, api.Code_NOT_LEADER}

// aboutOtherMember reports whether the failure is about the session of certain members, and neither a
// message nor its request mentions one of them.
func (r *requests) aboutOtherMember(e *recording.Event) bool {
	named := func(m *recording.Event) bool {
		return m != nil && m.Call != nil && slices.Contains(r.about.Members, m.Call.Member)
	}
	return len(r.about.Members) > 0 && r.about.Has(oracle.Sessions) && !named(e) && !named(r.answered[e.Answers])
}

// changeWorth returns the relevance score of a successful request that changes users, topics,
// replicas or a log start. It is 0 for other requests.
func (r *requests) changeWorth(q *recording.Event) int {
	partition := r.about.partition
	ofTopic := recording.OfTopic(partition, q.Call.Name)
	switch q.Call.Request {
	case recording.PutUser, recording.DeleteUser:
		r.lastUser = q.Call.Name
		fallthrough
	case recording.CreateACLs, recording.DeleteACLs: // no user is recorded, but a preceding request named it
		if r.about.User != "" && r.about.User == r.lastUser {
			return most
		}
	case recording.MoveReplica, recording.ElectLeader:
		if ofTopic && recording.NumberOf(partition) == q.Call.Partition {
			return aLot
		}
	case recording.DeleteRecords:
		if len(q.Parts) > 0 && q.Parts[0].Partition == partition && r.about.record < 0 && !r.about.Has(oracle.Replicas) {
			return some
		}
	case recording.ReplicaChanged:
		if r.about.Has(oracle.Replicas) && r.recording.Partition(q.Call.Group) == partition {
			return aLot
		}
	case recording.CreateTopic, recording.DeleteTopic:
		if ofTopic && q.At > r.recording.Ready {
			return aLot
		}
	}
	return 0
}

// message returns a description and a relevance score for a network message. The score is 0 unless
// the sender is named in the failure, and either the receiver is too or the message is the first
// announcement of an address.
func (r *requests) message(e *recording.Event) (string, int) {
	switch {
	case !r.about.names(e.Host) || e.Call == nil:
		return "", 0
	case r.about.Has(oracle.Addresses) && e.Asks(recording.UpdateNode):
		return r.told.once(most, fmt.Sprintf("%s announces an address: %s", e.Host, e.Text))
	case e.At < r.recording.Ready && r.recording.Ready < r.endTime():
		return "", 0 // omitted: the cluster's start-up, which went well
	case e.Host == rogue && r.about.name == adversary.BadInputTaken:
		return "", 0 // exchange shows the accepted requests, with their answers
	case (e.Host == rogue || e.Peer == rogue) && (r.aboutOtherMember(e) || r.unrelatedRefusal(e)):
		return "", 0
	case !r.about.names(e.Peer), len(e.Parts) > 0 && r.about.partition != "" && e.Parts[0].Partition != r.about.partition:
		return "", 0
	case e.Asks(recording.Ping), e.Succeeds() && (e.Responds(recording.Ping) || e.Responds(recording.Metadata)), e.Call.Request == recording.UpdateNode:
		return "", 0
	}
	return r.told.lowerIfRepeated(some, fmt.Sprintf("%s sends %s: %s", e.Host, e.Peer, shorten(e.Text+parts(e))))
}
