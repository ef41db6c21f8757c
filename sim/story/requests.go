package story

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/recording"
)

// rogue is the client that breaks rules on purpose.
const rogue = "raw"

// movedBetween matches the node ids in a request to move a replica.
var movedBetween = regexp.MustCompile(`from (\d+), to (\d+)`)

// answeredRequests returns the requests that got a response, keyed by message id (Event.Message).
func answeredRequests(r *recording.Recording) map[uint64]*recording.Event {
	requests, answered := make(map[uint64]*recording.Event), make(map[uint64]bool)
	for i := len(r.Events) - 1; i >= 0; i-- {
		if e := &r.Events[i]; e.Answers != 0 {
			answered[e.Answers] = true
		} else if e.Kind == recording.Sent && answered[e.Message] {
			requests[e.Message] = e
		}
	}
	return requests
}

// exchange returns a description and a relevance score for response e and its request. The score is
// 0 unless the request changed a user, topic or replica involved in the failure, or came from a
// misbehaving client that the failure message names.
func (v *valuer) exchange(e *recording.Event) (string, int) {
	q := v.requests[e.Answers]
	if q == nil {
		return "", 0
	}
	worth := 0
	if q.Host == rogue && v.about.names(rogue) && !v.about.stuck {
		if v.ofOtherMember(e) {
			return "", 0
		}
		worth = aLot
		if v.unrelatedRefusal(e) {
			return "", 0
		}
	} else if succeeded(e) {
		worth = v.ofChange(q)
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
		return v.lowerIfRepeated(worth, fmt.Sprintf("%s reports to %s that entry %d has changed the replicas of %s", q.Host, e.Host, number(q, "index"), v.story.Partition))
	}
	if name := field(q, "name"); kindOf(q) == "create topic" && succeeded(e) && strings.HasPrefix(v.story.Partition, name+".") {
		if legend, first := v.once(worth, fmt.Sprintf("; %[1]s.1 is the first topic of this name, %[1]s.2 the second", name)); first > 0 {
			answer += legend
		}
	}
	return shorten(fmt.Sprintf("%s asks %s: %s -> %s", q.Host, e.Host, request, answer)), worth
}

// unrelatedRefusal reports whether a response, well before the failure, refuses a request as
// invalid or misdirected. The client raw sends many such requests on purpose.
func (v *valuer) unrelatedRefusal(e *recording.Event) bool {
	return e.At < v.recording.Events[v.end-1].At-burst && routineRefusal.MatchString(detail(e))
}

var routineRefusal = regexp.MustCompile(`\b(UNKNOWN_TOPIC_OR_PARTITION|INVALID_REQUEST|NOT_LEADER)\b`)

// ofOtherMember reports whether the failure is about the session of certain members, and neither a
// message nor its request mentions one of them.
func (v *valuer) ofOtherMember(e *recording.Event) bool {
	named := func(m *recording.Event) bool {
		return m != nil && slices.Contains(v.about.memberIDs, "member "+field(m, "member"))
	}
	return len(v.about.memberIDs) > 0 && strings.Contains(v.story.Detail, "session") && !named(e) && !named(v.requests[e.Answers])
}

// incarnation matches the suffix of a partition name, such as ".1/0" in "orders.1/0". The optional
// ".1" distinguishes topics created under the same name, and "/0" is the partition.
var incarnation = regexp.MustCompile(`(\.\d+)?/\d+$`)

// ofChange returns the relevance score of a successful request that changes users, topics,
// replicas or a log start. It is 0 for other requests.
func (v *valuer) ofChange(q *recording.Event) int {
	partition := v.story.Partition
	ofTopic := partition != "" && field(q, "name") == incarnation.ReplaceAllString(partition, "")
	switch kindOf(q) {
	case "put user", "delete user":
		v.lastUser = field(q, "name")
		fallthrough
	case "create acls", "delete acls": // no user is recorded, but a preceding request named it
		if v.about.user != "" && v.about.user == v.lastUser {
			return most
		}
	case "move replica", "elect leader":
		if ofTopic && strings.HasSuffix(partition, fmt.Sprintf("/%d", number(q, "partition"))) {
			return aLot
		}
	case "delete records":
		if len(q.Parts) > 0 && q.Parts[0].Partition == partition && v.story.Record < 0 && !v.about.replicas {
			return some
		}
	case "replica changed":
		if v.about.replicas && v.recording.Partition(api.GroupID(number(q, "group"))) == partition {
			return aLot
		}
	case "create topic", "delete topic":
		if ofTopic && q.At > v.recording.Ready {
			return aLot
		}
	}
	return 0
}

// message returns a description and a relevance score for a network message. The score is 0 unless
// the sender is named in the failure, and either the receiver is too or the message is the first
// announcement of an address.
func (v *valuer) message(e *recording.Event) (string, int) {
	switch {
	case !v.about.names(e.Host) || e.Text == "":
		return "", 0
	case v.about.addresses && strings.HasPrefix(e.Text, "update node ("):
		return v.once(most, fmt.Sprintf("%s announces %s as revision %d of the address of node %d", e.Host, field(e, "address"), number(e, "revision"), number(e, "node id")))
	case e.At < v.recording.Ready && v.recording.Ready < v.recording.Events[v.end-1].At:
		return "", 0 // omitted: the cluster's start-up, which went well
	case (e.Host == rogue || e.Peer == rogue) && (v.ofOtherMember(e) || v.unrelatedRefusal(e)):
		return "", 0
	case !v.about.names(e.Peer), len(e.Parts) > 0 && v.story.Partition != "" && e.Parts[0].Partition != v.story.Partition:
		return "", 0
	case kindOf(e) == "ping" && (e.Text == "ping" || succeeded(e)), kindOf(e) == "metadata" && succeeded(e), kindOf(e) == "update node":
		return "", 0
	}
	return v.lowerIfRepeated(some, fmt.Sprintf("%s sends %s: %s", e.Host, e.Peer, shorten(e.Text+parts(e))))
}

// kindOf returns the kind of a request or response, such as "move replica".
func kindOf(e *recording.Event) string {
	if end := strings.IndexAny(e.Text, ":("); end >= 0 {
		return strings.TrimSpace(e.Text[:end])
	}
	return e.Text
}

func succeeded(response *recording.Event) bool { return strings.Contains(response.Text, ": done") }

// field returns a field of a recorded message, such as "log" for the name in "delete topic (name
// log, id 1)". It returns "" if the field is not set.
func field(e *recording.Event, name string) string {
	_, list, _ := strings.Cut(strings.TrimSuffix(e.Text, ")"), " (")
	for f := range strings.SplitSeq(list, ", ") {
		if value, found := strings.CutPrefix(f, name+" "); found {
			return value
		}
	}
	return ""
}

// number returns a numeric field of a recorded message.
func number(e *recording.Event, name string) int64 {
	n, _ := strconv.ParseInt(field(e, name), 10, 64) // a field that is not set is 0
	return n
}
