package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// shareAnswer is the answer to a ShareFetch or a ShareAcknowledge. The second has a part of the first one's fields.
type shareAnswer struct {
	x     *exchange
	group string
	// session is nil if the request is refused. final: the request ends it.
	session *shareSession
	final   bool
	// outcome is that of the whole request. After an error, no partition is shown.
	outcome
	// byTopic and byKey have the partitions with news for the client, and topics has their order.
	topics  [][16]byte
	byTopic map[[16]byte][]*sharePartition
	byKey   map[partitionKey]*sharePartition
}

// outcome is an error code with its message.
type outcome struct {
	code    int16
	message *string
}

// sharePartition is a partition of a shareAnswer.
type sharePartition struct {
	partitionKey
	fetched, acknowledged outcome
	leader, leaderEpoch   int32
	// batches have the records of ranges, and may have others.
	batches []byte
	ranges  []*api.ShareRange
}

func newShareAnswer(x *exchange, group *string) *shareAnswer {
	a := &shareAnswer{x: x, group: emptyIfNull(group), byTopic: make(map[[16]byte][]*sharePartition), byKey: make(map[partitionKey]*sharePartition)}
	x.body = a.encode
	return a
}

// refuse fails the whole request. As in Kafka, a missing permission on the group comes before other errors.
func (a *shareAnswer) refuse(code int16, message string) {
	a.outcome = outcome{code, &message}
	a.x.ask(&api.AuthorizeRequest{Resource: api.Acl_GROUP, Names: []string{a.group}, Operation: api.Acl_READ}, func(r *api.Response) { a.noteDenial(r.Error) })
}

func (a *shareAnswer) noteDenial(e *api.Error) {
	if e.GetCode() == api.Code_GROUP_AUTHORIZATION_FAILED {
		a.outcome = outcome{codeGroupAuthorizationFailed, errorMessage(e)}
	}
}

// show makes a partition a part of the answer.
func (a *shareAnswer) show(key partitionKey) *sharePartition {
	p := a.byKey[key]
	if p == nil {
		if a.byTopic[key.uuid] == nil {
			a.topics = append(a.topics, key.uuid)
		}
		p = &sharePartition{partitionKey: key}
		a.byKey[key], a.byTopic[key.uuid] = p, append(a.byTopic[key.uuid], p)
	}
	return p
}

// outcomeOf translates the error of a partition, which may be nil, and looks for its new leader.
func (a *shareAnswer) outcomeOf(p *sharePartition, e *api.Error, transient int16) outcome {
	a.noteDenial(e)
	t := a.x.topicByID(p.uuid)
	if e.GetLeaderId() != 0 {
		a.x.hintLeader(t.ref, p.partition, func(leader, epoch int32) { p.leader, p.leaderEpoch = leader, epoch })
	}
	return outcome{t.code(p.partition, errorCodeOr(e, transient)), errorMessage(e)}
}

// unfoundOutcome is the error of each partition of a topic whose id was not found.
func unfoundOutcome(t *namedTopic) outcome {
	return outcome{t.refusal, new("the node knows no topic with this id; refresh the metadata")}
}

// encode returns the answer with its records as pieces of their own, as for a fetch.
func (a *shareAnswer) encode(head []byte) [][]byte {
	var lockMillis int32
	if a.code == codeNone {
		lockMillis = a.session.lockMillis
	} else {
		a.topics = nil
	}
	w := pieceWriter{open: head, flexible: true}
	w.number(4, int64(a.x.throttleMillis()))
	w.outcome(a.outcome)
	if a.x.key == kmsg.ShareFetch || a.x.request.GetVersion() >= 2 {
		w.number(4, int64(lockMillis))
	}
	w.length(4, len(a.topics))
	for _, id := range a.topics {
		w.open = append(w.open, id[:]...)
		w.length(4, len(a.byTopic[id]))
		for _, p := range a.byTopic[id] {
			p.encode(&w, a.x.key == kmsg.ShareFetch)
		}
		w.tags()
	}
	w.endpoints(a.x.hints.nodes)
	w.tags()
	return append(w.pieces, w.open)
}

func (p *sharePartition) encode(w *pieceWriter, fetches bool) {
	w.number(4, int64(p.partition))
	if fetches {
		w.outcome(p.fetched)
	}
	w.outcome(p.acknowledged)
	if p.leader == 0 && p.leaderEpoch == 0 && (p.fetched.code == codeNotLeaderOrFollower || p.acknowledged.code == codeNotLeaderOrFollower) {
		p.leader, p.leaderEpoch = -1, -1 // clients would take the default for broker 0
	}
	w.number(4, int64(p.leader))
	w.number(4, int64(p.leaderEpoch))
	w.tags()
	if fetches {
		w.records(len(p.batches), p.batches)
		w.length(4, len(p.ranges))
		for _, r := range p.ranges {
			w.number(8, r.First)
			w.number(8, r.Last)
			w.number(2, int64(r.Deliveries))
			w.tags()
		}
	}
	w.tags()
}

func (w *pieceWriter) outcome(o outcome) {
	w.number(2, int64(o.code))
	w.text(o.message)
}
