package audit

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// maxDenied limits the denials that a trail remembers of one Kafka request. Further ones may be logged twice.
const maxDenied = 1024

// Origin is the request of Kafka's protocol for which the gateway asks the node something.
type Origin struct {
	// Number differs for each request of a connection.
	Number            uint64
	Request, ClientID string
	// TopicIDs are those by which the request names topics.
	TopicIDs []uint64
}

// Trail writes the lines about one client's link. Any goroutine may call its methods.
type Trail struct {
	log    *Log
	source Source
	// origin is nil unless the client speaks Kafka's protocol.
	origin  func(id uint64) Origin
	closed  atomic.Bool
	commits commitRun

	mu sync.Mutex
	// denied has what was denied to the Kafka request with the number deniedTo; at most maxDenied.
	denied   map[access.Need]bool
	deniedTo uint64
}

// Follow begins the trail of a link. For a link of Kafka's protocol, origin says on whose behalf the gateway has
// made the request with an id. It is never called for an allowed produce or fetch.
func (l *Log) Follow(source Source, origin func(id uint64) Origin) *Trail {
	if l == nil {
		return nil
	}
	return &Trail{log: l, source: source, origin: origin}
}

// Close notes that the link has ended. Its changes still get their lines.
func (t *Trail) Close() {
	if t != nil {
		t.closed.Store(true)
	}
}

// Allowed is called before a request goes to the node. If the request is an administrative change, Allowed
// replaces its id, and Log.Answered has to see the answer. Other requests cost no allocation.
func (t *Trail) Allowed(principal string, q *api.Request) {
	if t == nil || !isAdministrative(q) {
		return
	}
	origin := t.originOf(q)
	if isOwnLeave(q.GetRemoveMembers(), origin.ClientID) {
		return
	}
	c := &change{trail: t}
	if commit := q.GetCommitOffsets(); commit != nil {
		if t.commits.isContinuedBy(commit) {
			return
		}
		c.succeeded = t.commits.starter(commit)
	}
	c.request = describe(q)
	c.line = t.lineOf(Admin, principal, origin)
	c.line.Action = actionOf(q)
	c.line.clipTexts()
	if t.origin != nil && q.Relay {
		c.retries = q.Body
	}
	t.log.pending.add(c, q)
}

// Decided logs a change that the gateway has answered without the node. errorName is empty after a success.
func (t *Trail) Decided(principal string, o Origin, q *api.Request, errorName string) {
	if t == nil {
		return
	}
	c := &change{request: describe(q), line: t.lineOf(Admin, principal, o)}
	c.line.Action = actionOf(q)
	c.line.Error = errorName
	if errorName == "" {
		c.writeLines(t.log.Write, OK, nil)
	} else {
		c.writeLines(t.log.Write, Failed, nil)
	}
}

// Denied logs that a request lacks a permission.
func (t *Trail) Denied(principal string, q *api.Request, missing access.Need) {
	// The gateway asks for admission before it has read a produce, which then gets a denial of its own.
	if t != nil && q.GetAdmit() == nil {
		t.DeniedTo(principal, t.originOf(q), missing)
	}
}

// DeniedTo is Denied for a request of Kafka's protocol. Several of its steps may lack the same permission, which
// is logged once.
func (t *Trail) DeniedTo(principal string, o Origin, missing access.Need) {
	if t == nil || t.origin != nil && !t.isNewDenial(o.Number, missing) {
		return
	}
	t.log.Write(t.lineOf(Denial, principal, o).Lacking(missing))
}

// Filtered logs the topics that a Kafka request has named by id, and that were removed from an answer of the node.
// The client takes those for unknown. A list that merely lacks what the client may not see is no denial.
func (t *Trail) Filtered(principal string, whole, shown *api.Response) {
	all, left := whole.GetMetadata().GetTopics(), shown.GetMetadata().GetTopics()
	if t == nil || t.origin == nil || len(all) == len(left) {
		return
	}
	o := t.origin(whole.Id)
	hidden := make(map[uint64]bool, len(o.TopicIDs))
	for _, id := range o.TopicIDs {
		hidden[id] = true
	}
	for _, topic := range left {
		delete(hidden, topic.Id)
	}
	for _, topic := range all {
		if hidden[topic.Id] {
			t.DeniedTo(principal, o, access.Need{Operation: api.Acl_DESCRIBE, Resource: api.Acl_TOPIC, Name: topic.Name})
		}
	}
}

// Lacking returns the line as the denial of a permission.
func (l Line) Lacking(missing access.Need) Line {
	l.Event = Denial
	l.Outcome = Denied
	l.Operation = missing.Operation.String()
	l.Resource = strings.ToLower(missing.Resource.String())
	switch {
	case missing.SuperUser:
		l.Operation = "SUPER_USER"
		l.Resource = "cluster"
	case missing.Resource != api.Acl_CLUSTER && !missing.Some:
		l.Resource += ":" + missing.Name
	}
	return l
}

func (t *Trail) originOf(q *api.Request) Origin {
	if t.origin == nil {
		return Origin{Request: q.Kind(), ClientID: q.ClientId}
	}
	return t.origin(q.Id)
}

func (t *Trail) lineOf(event Event, principal string, o Origin) Line {
	return Line{Event: event, Principal: principal, Source: t.source, Request: o.Request, ClientID: o.ClientID}
}

func (t *Trail) isNewDenial(request uint64, missing access.Need) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.denied == nil || t.deniedTo != request {
		t.denied = make(map[access.Need]bool)
		t.deniedTo = request
	}
	missing.Name = clip(missing.Name)
	if t.denied[missing] {
		return false
	}
	if len(t.denied) < maxDenied {
		t.denied[missing] = true
	}
	return true
}
