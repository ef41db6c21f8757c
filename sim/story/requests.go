package story

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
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

// movedBetween matches the node ids in a request to move a replica.
var movedBetween = regexp.MustCompile(`from (\d+), to (\d+)`)

// exchange returns a description and a relevance score for response e and its request. The score is
// 0 unless the request changed a user, topic or replica involved in the failure, or came from a
// misbehaving client that the failure message names.
func (r *requests) exchange(e *recording.Event) (string, int) {
	q := r.answered[e.Answers]
	if q == nil {
		return "", 0
	}
	worth := 0
	if q.Host == rogue && r.about.names(rogue) && !r.about.stuck {
		if r.aboutOtherMember(e) {
			return "", 0
		}
		worth = aLot
		if r.unrelatedRefusal(e) {
			return "", 0
		}
	} else if succeeded(e) {
		worth = r.changeWorth(q)
	}
	if worth == 0 {
		return "", 0
	}
	answer := strings.TrimPrefix(e.Text, kindOf(q)+": ")
	if strings.HasSuffix(e.Text, " answered") && len(e.Parts) > 0 {
		answer = strings.TrimPrefix(e.Parts[0].Text, recording.Records(e.Parts[0].Values)+" ")
	}
	answer, _, _ = strings.Cut(answer, "; ") // the rest of an error is advice
	request := movedBetween.ReplaceAllString(q.Text, "from node $1 to node $2") + parts(q)
	if kindOf(q) == "replica changed" {
		return r.told.lowerIfRepeated(worth, fmt.Sprintf("%s reports to %s that entry %d has changed the replicas of %s", q.Host, e.Host, number(q, "index"), r.about.partition))
	}
	if name := field(q, "name"); kindOf(q) == "create topic" && succeeded(e) && strings.HasPrefix(r.about.partition, name+".") {
		if legend, first := r.told.once(worth, fmt.Sprintf("; %[1]s.1 is the first topic of this name, %[1]s.2 the second", name)); first > 0 {
			answer += legend
		}
	}
	return shorten(fmt.Sprintf("%s asks %s: %s -> %s", q.Host, e.Host, request, answer)), worth
}

// unrelatedRefusal reports whether a response, well before the failure, refuses a request as
// invalid or misdirected. The rogue client sends many such requests on purpose. If the failure is
// that a node accepted a bad request, earlier refusals are unrelated whatever their error code.
func (r *requests) unrelatedRefusal(e *recording.Event) bool {
	if r.about.name == "bad-input-taken" && e.At < r.endTime()-env.Millisecond {
		return errorCode.MatchString(detail(e))
	}
	return e.At < r.endTime()-burst && routineRefusal.MatchString(detail(e))
}

var errorCode = regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b`)

var routineRefusal = regexp.MustCompile(`\b(UNKNOWN_TOPIC_OR_PARTITION|INVALID_REQUEST|NOT_LEADER)\b`)

// aboutOtherMember reports whether the failure is about the session of certain members, and neither a
// message nor its request mentions one of them.
func (r *requests) aboutOtherMember(e *recording.Event) bool {
	named := func(m *recording.Event) bool {
		return m != nil && slices.Contains(r.about.memberIDs, "member "+field(m, "member"))
	}
	return len(r.about.memberIDs) > 0 && strings.Contains(r.about.detail, "session") && !named(e) && !named(r.answered[e.Answers])
}

// changeWorth returns the relevance score of a successful request that changes users, topics,
// replicas or a log start. It is 0 for other requests.
func (r *requests) changeWorth(q *recording.Event) int {
	partition := r.about.partition
	ofTopic := partition != "" && field(q, "name") == incarnation.ReplaceAllString(partition, "")
	switch kindOf(q) {
	case "put user", "delete user":
		r.lastUser = field(q, "name")
		fallthrough
	case "create acls", "delete acls": // no user is recorded, but a preceding request named it
		if r.about.user != "" && r.about.user == r.lastUser {
			return most
		}
	case "move replica", "elect leader":
		if ofTopic && strings.HasSuffix(partition, fmt.Sprintf("/%d", number(q, "partition"))) {
			return aLot
		}
	case "delete records":
		if len(q.Parts) > 0 && q.Parts[0].Partition == partition && r.about.record < 0 && !r.about.replicas {
			return some
		}
	case "replica changed":
		if r.about.replicas && r.recording.Partition(api.GroupID(number(q, "group"))) == partition {
			return aLot
		}
	case "create topic", "delete topic":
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
	case !r.about.names(e.Host) || e.Text == "":
		return "", 0
	case r.about.addresses && strings.HasPrefix(e.Text, "update node ("):
		return r.told.once(most, fmt.Sprintf("%s announces %s as revision %d of the address of node %d", e.Host, field(e, "address"), number(e, "revision"), number(e, "node id")))
	case e.At < r.recording.Ready && r.recording.Ready < r.endTime():
		return "", 0 // omitted: the cluster's start-up, which went well
	case e.Host == rogue && r.about.name == "bad-input-taken":
		return "", 0 // exchange shows the accepted requests, with their answers
	case (e.Host == rogue || e.Peer == rogue) && (r.aboutOtherMember(e) || r.unrelatedRefusal(e)):
		return "", 0
	case !r.about.names(e.Peer), len(e.Parts) > 0 && r.about.partition != "" && e.Parts[0].Partition != r.about.partition:
		return "", 0
	case kindOf(e) == "ping" && (e.Text == "ping" || succeeded(e)), kindOf(e) == "metadata" && succeeded(e), kindOf(e) == "update node":
		return "", 0
	}
	return r.told.lowerIfRepeated(some, fmt.Sprintf("%s sends %s: %s", e.Host, e.Peer, shorten(e.Text+parts(e))))
}
