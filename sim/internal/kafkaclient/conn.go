package kafkaclient

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/world"
)

// conn is a connection to a node. It pipelines requests, and checks that the answers come in order.
type conn struct {
	*process
	key    connKey
	stream *world.Stream
	// served is the node's answer to ApiVersions. Until it has come, other requests wait in queued.
	served []kmsg.ApiVersionsResponseApiKey
	// inflight are the requests without an answer, oldest first. deadline is that of the oldest.
	queued, inflight []call
	deadline         timers.Timer
	lastID           int32
	buffer           []byte
	fetchSession     fetchSession
	// straggler, if set, takes all that is written.
	straggler *straggler
}

// connKey tells the connections of a client apart. Requests that may wait long have connections of
// their own in many clients.
type connKey struct {
	address env.Endpoint
	purpose kmsg.Key
}

type call struct {
	request kmsg.Request
	id      int32
	done    func(kmsg.Response)
}

// connTo returns an open connection to a node.
func (p *process) connTo(address env.Endpoint, purpose kmsg.Key) *conn {
	if p.sharesConns && purpose != kmsg.JoinGroup && purpose != kmsg.EndTxn {
		purpose = kmsg.Metadata
	}
	key := connKey{address, purpose}
	if p.conns[key] == nil {
		c := &conn{process: p, key: key}
		c.stream, c.deadline.Do, p.conns[key] = p.Host.Dial(address, c), c.hangUp, c
		c.negotiate()
	}
	return p.conns[key]
}

// ask sends a request. done is called once and later: with the answer, or with nil if the connection
// ends first or the request takes no answer.
func ask[R kmsg.Response](c *conn, q kmsg.Request, done func(R)) {
	c.queued = append(c.queued, call{request: q, done: func(r kmsg.Response) {
		answer, _ := r.(R)
		done(answer)
	}})
	if c.served != nil {
		c.writeQueued()
	}
}

func (c *conn) negotiate() {
	q := kmsg.NewPtrApiVersionsRequest()
	q.Version, q.ClientSoftwareName, q.ClientSoftwareVersion = int16(c.random.Below(5)), "simulated", "1"
	c.write(call{request: q, done: func(r kmsg.Response) {
		switch answer, ok := r.(*kmsg.ApiVersionsResponse); {
		case ok && c.awaitsUpgrade(answer):
			c.hangUp()
		case ok:
			c.served = append([]kmsg.ApiVersionsResponseApiKey{}, answer.ApiKeys...)
			c.writeQueued()
		}
	}})
}

// awaitsUpgrade reports whether the client needs transactions or share groups, of which the node may not have heard yet.
func (c *conn) awaitsUpgrade(a *kmsg.ApiVersionsResponse) bool {
	lacks := func(key kmsg.Key) bool {
		return !slices.ContainsFunc(a.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
	}
	return c.Run.Plan.Config.Older && (c.floors[kmsg.TxnOffsetCommit] > 0 && lacks(kmsg.EndTxn) || c.floors[kmsg.ShareGroupHeartbeat] > 0 && lacks(kmsg.ShareFetch))
}

func (c *conn) writeQueued() {
	for _, one := range c.queued {
		one.request.SetVersion(c.version(kmsg.Key(one.request.Key())))
		c.addIDs(one.request)
		c.write(one)
	}
	c.queued = nil
}

// version returns the client's version of a request. The first call draws one that the node serves. So does
// a later call if the client has come to need a newer one, because the encoding silently drops newer fields.
func (c *conn) version(key kmsg.Key) int16 {
	if v, drawn := c.versions[key]; drawn && v >= c.floors[key] {
		return v
	}
	for _, k := range c.served {
		low, high := c.narrow(key, max(k.MinVersion, c.floors[key]), min(k.MaxVersion, cmp.Or(c.ceilings[key], k.MaxVersion)))
		if k.ApiKey == key.Int16() && low <= high {
			c.versions[key] = int16(c.random.Between(int64(low), int64(high)))
			return c.versions[key]
		}
	}
	c.reject("does not serve %s in version %d or later", key.Name(), c.floors[key])
	return c.floors[key]
}

func (c *conn) write(one call) {
	c.lastID++
	one.id = c.lastID
	data := kmsg.NewRequestFormatter(kmsg.FormatterClientID(cmp.Or(c.ClientID, string(c.Host.Name)))).AppendRequest(nil, one.request, one.id)
	if c.straggler != nil {
		c.straggler.data = append(c.straggler.data, data...)
	} else {
		c.stream.Write(data)
	}
	if q, ok := one.request.(*kmsg.ProduceRequest); ok && q.Acks == 0 {
		c.after(0, func() { one.done(nil) })
		return
	}
	if c.inflight = append(c.inflight, one); len(c.inflight) == 1 {
		c.setDeadline()
	}
}

// PatienceSyncs is how many slow syncs a client adds to the timeout of a request, as its user would.
const PatienceSyncs = 6

func (c *conn) setDeadline() {
	if len(c.inflight) == 0 {
		c.timers.Stop(&c.deadline)
		return
	}
	wait := c.Run.Allow(c.timeout, PatienceSyncs)
	switch q := c.inflight[0].request.(type) {
	case *kmsg.FetchRequest:
		wait += env.Time(q.MaxWaitMillis) * env.Millisecond
	case *kmsg.ShareFetchRequest:
		wait += env.Time(q.MaxWaitMillis) * env.Millisecond
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest:
		wait += session
	}
	c.timers.Set(&c.deadline, c.clock.Now()+wait)
}

// Received implements world.Receiver.
func (c *conn) Received(data []byte) {
	if !c.isOpen() {
		return
	}
	c.buffer = append(c.buffer, data...)
	for len(c.buffer) >= 4 {
		size, rest := int64(binary.BigEndian.Uint32(c.buffer)), c.buffer[4:]
		if int64(len(rest)) < size {
			return
		}
		c.buffer = rest[size:]
		answer, problem := c.decode(rest[:size])
		if problem != "" {
			c.reject("%s", problem)
			c.hangUp()
			return
		}
		oldest := c.inflight[0]
		c.inflight = c.inflight[1:]
		c.setDeadline()
		oldest.done(answer)
	}
}

// decode decodes a frame as the answer to the oldest request, or says why it is none.
func (c *conn) decode(frame []byte) (answer kmsg.Response, problem string) {
	if len(c.inflight) == 0 || len(frame) < 5 {
		return nil, fmt.Sprintf("sends a frame of %d bytes while %d requests wait", len(frame), len(c.inflight))
	}
	oldest, id, body := c.inflight[0], int32(binary.BigEndian.Uint32(frame)), frame[4:]
	if id != oldest.id {
		return nil, fmt.Sprintf("answers request %d of the connection before %v", id, oldest)
	}
	answer = oldest.request.ResponseKind()
	if answer.IsFlexible() && answer.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:] // the header's number of tags
	}
	if answer.ReadFrom(body) != nil {
		return nil, fmt.Sprintf("answers %v with %d bytes that do not decode", oldest, len(body))
	}
	c.addNames(answer)
	return answer, ""
}

func (c call) String() string {
	return fmt.Sprintf("request %d, %s v%d", c.id, kmsg.NameForKey(c.request.Key()), c.request.GetVersion())
}

// reject fails the run because of what the node has sent.
func (c *conn) reject(format string, args ...any) {
	node := c.stream.Peer()
	c.fail(WrongAnswer, oracle.About(oracle.Clients).On(node), "%s %s", node, fmt.Sprintf(format, args...))
}

func (c *conn) isOpen() bool { return c.conns[c.key] == c }

// hangUp closes the connection. The node learns of that only after the requests that are held up.
func (c *conn) hangUp() {
	if c.straggler == nil {
		c.stream.Close()
	}
	c.Closed()
}

// Closed implements world.Receiver.
func (c *conn) Closed() {
	if !c.isOpen() {
		return
	}
	delete(c.conns, c.key)
	c.timers.Stop(&c.deadline)
	lost := slices.Concat(c.inflight, c.queued)
	c.inflight, c.queued, c.buffer = nil, nil, nil
	for _, one := range lost {
		one.done(nil)
	}
}

// only returns the one element that a list in an answer must have.
func only[T any](c *conn, list []T) T { return exactly(c, 1, list)[0] }

// exactly returns a list of an answer, which must be as long as that of the request.
func exactly[T any](c *conn, n int, list []T) []T {
	if len(list) != n {
		c.reject("is asked for %d entries, and answers with a %T of %d", n, list, len(list))
		return make([]T, n)
	}
	return list
}
