package kafka

import (
	"bytes"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

const (
	// A connection reads no further frame while maxExchanges requests, or maxHeldBytes of them, are
	// unanswered.
	maxExchanges = 64
	maxHeldBytes = 16 << 20
	// Requests that have a mean of deepBytes may be as many as maxCalls, so that a slow disk gets full rounds from
	// a client with small batches. Smaller requests would need more memory than their frames have reserved.
	deepBytes = 4 << 10
	// maxCalls limits a connection's unanswered api.Requests. Further ones wait in the gateway.
	maxCalls = 1024
)

// Config has the settings of one connection.
type Config struct {
	// Host is the client's IP address, as descriptions of groups show it.
	Host string
	// TLS: the connection is encrypted.
	TLS bool
	// Mechanisms lists the SASL mechanisms that the client may use.
	Mechanisms []string
	// LoginRequired: the client has to authenticate by SASL before anything but ApiVersions.
	LoginRequired bool
	// Begin, if not nil, admits each request but those of SASL. Its error says why the client had to
	// authenticate again first.
	Begin func() *api.Error
	// EnforcesACLs: the node holds its clients to the ACLs. Otherwise requests about ACLs are refused.
	EnforcesACLs bool
	// AutoCreateTopics lets a Metadata request create the topics that it names.
	AutoCreateTopics bool
	// Eager spares clients the pause after the first use of a topic or of consumer groups; see broker.Config.
	Eager bool
	// HasBrokerIDs: clients know the nodes by other ids than their own; see broker.Config.BrokerID.
	HasBrokerIDs bool
	// Level returns the cluster level as the node knows it. It is no api.Request, because a client asks
	// for versions before it logs in. If Level is nil, the cluster has all features.
	Level func() api.Level
	// HasQuotas reports whether the node knows of any quota. It may be nil.
	HasQuotas func() bool
	// ReserveSession sets the memory of the connection's fetch and share sessions, and reports whether there is
	// that much. If ReserveSession is nil, there always is.
	ReserveSession func(bytes int) bool
	// Memory is for the answers that carry no records. If it is nil, they have no limit.
	Memory Memory
	// Coalescing says how small requests are delayed at present. If it is nil, they never are.
	Coalescing func() Coalescing
	// Witness, if not nil, is told of events for the audit log.
	Witness Witness
	// Random gives tokens and member ids. No two connections may get the same numbers.
	Random *prng.Stream
	// Keep makes the batches of the current answer outlast Conn.Answer. Their memory comes back in
	// Output.Spent. If Keep is nil, they are cloned.
	Keep func(batches []byte) (kept, memory []byte)
}

// Conn is the node's side of one connection. No two of its methods may run at the same time. After
// Receive, Answer or Wake, the caller carries out what Take returns.
//
// As in Kafka, requests are carried out one after the other. Only produces overlap, which is safe
// because the node proposes them in order. Answers always leave in the order of the requests.
type Conn struct {
	cfg Config
	now env.Time
	// cluster is the id of the node's cluster, known from the first successful answer on.
	cluster string
	login   login
	// oldVersions: the client was told the versions of a cluster without transactions.
	oldVersions bool
	pipelines   pipelines
	admission   admission
	coalescer   coalescer
	// session is nil unless the client has a fetch session. fetchSessionBytes is reserved for it.
	session           *fetchSession
	fetchSessionBytes int
	// share is nil unless the client has a share session.
	share *shareSession
	// undelivered is exchange.undo of the request at which the connection has hung up.
	undelivered []*api.Request
	// knownTopics has the topics that the client has named by id. Some may be deleted by now.
	knownTopics map[[16]byte]*namedTopic
	// used is the opposite of IsNew. waited is the time spent waiting for the node to start.
	used   bool
	waited env.Time
	// leaveAt is when a client that asks in vain is sent away. It is 0 unless the node is cut off.
	leaveAt env.Time
	// librdkafka: the client has named itself as that library, or as one of its bindings.
	librdkafka bool
	// exchanges are the unanswered requests, oldest first. The first started of them have begun.
	exchanges []*exchange
	started   int
	// held is the sum of the exchanges' held.
	held int
	// received counts the client's requests.
	received uint64
	// calls are the api.Requests at the node, by id. unsent are delayed, or beyond maxCalls, oldest first.
	calls    map[uint64]call
	unsent   []call
	lastCall uint64
	timers   timers.Queue
	out      Output
}

// call is an api.Request, and what to do with its answer.
type call struct {
	request *api.Request
	done    func(*api.Response)
	// exchange is nil if the call is for no request of the client.
	exchange *exchange
	// charged: an earlier answer to the call is on the exchange's bill, and was dropped.
	charged bool
}

// Output is what a connection wants done.
type Output struct {
	// Requests go to the local node, in this order. Each has to get one answer.
	Requests []*api.Request
	// Writes go to the client, in this order.
	Writes [][]byte
	// Spent is memory from Config.Keep that is free once Writes are written.
	Spent [][]byte
	// WakeAt is when to call Wake, or timers.Never. It replaces earlier times.
	WakeAt env.Time
	// Err says why the connection has to be closed after Writes. All later outputs repeat it.
	Err error
}

// NewConn returns a connection on which nothing was sent yet.
func NewConn(cfg Config) *Conn {
	if cfg.Keep == nil {
		cfg.Keep = func(batches []byte) (kept, memory []byte) { return bytes.Clone(batches), nil }
	}
	if cfg.ReserveSession == nil {
		cfg.ReserveSession = func(int) bool { return true }
	}
	if cfg.Witness == nil {
		cfg.Witness = noWitness{}
	}
	if cfg.Level == nil {
		cfg.Level = func() api.Level { return api.ShareLevel }
	}
	return &Conn{cfg: cfg, calls: make(map[uint64]call)}
}

// HasRoom reports whether the caller may read another frame.
func (c *Conn) HasRoom() bool {
	if c.cfg.LoginRequired && len(c.exchanges) > 0 {
		return false // the form and the limit of the next frame depend on how the login goes on
	}
	if c.out.Err != nil || c.admission.asking || c.started < len(c.exchanges) {
		return false
	}
	mayGoDeep := c.started < maxCalls && c.held >= c.started*deepBytes
	return c.held < maxHeldBytes && (c.started < maxExchanges || mayGoDeep)
}

// Held returns the bytes of the unanswered requests, and of the records gathered for them. It is 0
// only if no request waits.
func (c *Conn) Held() int { return c.held }

// Unanswered returns how many of the latest frames are still being served.
func (c *Conn) Unanswered() int { return len(c.exchanges) }

// Receive takes one whole frame, of the length that FrameSize gave. The connection keeps the frame.
// That of a produce may be reused once it no longer counts in Unanswered.
func (c *Conn) Receive(now env.Time, frame []byte) {
	if c.out.Err != nil {
		return
	}
	c.now, c.admission.granted = now, false
	c.received++
	x := &exchange{conn: c, number: c.received, held: len(frame)}
	x.err = x.decode(frame)
	c.exchanges = append(c.exchanges, x)
	c.held += x.held
	c.coalesce(x)
	c.advance()
}

// Answer takes the node's answer to one of Output.Requests. The connection passes fetched records
// through Config.Keep, and may keep all else.
func (c *Conn) Answer(now env.Time, r *api.Response) {
	answered, ok := c.calls[r.GetId()]
	if !ok || c.out.Err != nil {
		return
	}
	delete(c.calls, r.GetId())
	c.now = now
	if c.cluster == "" {
		c.cluster = r.GetClusterId()
	}
	if x := answered.exchange; x != nil {
		x.accept(answered, r)
	} else {
		answered.done(r)
	}
	c.advance()
}

// Wake is called at Output.WakeAt, and when there may be memory for a request that AwaitsMemory.
func (c *Conn) Wake(now env.Time) {
	c.now = now
	for t := c.timers.PopDue(now); t != nil; t = c.timers.PopDue(now) {
		t.Do()
	}
	c.advance()
}

// Take returns what has become due since the last call.
func (c *Conn) Take() Output {
	out := c.out
	out.WakeAt = min(c.timers.Next(), c.coalescer.nextExpiry())
	c.out = Output{Err: out.Err}
	return out
}

// advance answers the requests that are done, and starts those whose turn has come.
func (c *Conn) advance() {
	c.resume()
	for c.out.Err == nil && (c.answerFirst() || c.startNext()) {
	}
	if c.coalescer.expire(c.now); c.coalescer.until != 0 {
		return
	}
	if c.started > 0 && c.AwaitsMemory() {
		return // further answers would only be dropped
	}
	for c.out.Err == nil && len(c.unsent) > 0 && len(c.calls) < maxCalls {
		next := shift(&c.unsent)
		c.lastCall++
		next.request.Id = c.lastCall
		c.calls[c.lastCall] = next
		c.out.Requests = append(c.out.Requests, next.request)
	}
}

func (c *Conn) answerFirst() bool {
	if c.started == 0 || !c.exchanges[0].isDone() {
		return false
	}
	x := shift(&c.exchanges)
	c.started--
	c.held -= x.held
	c.out.Err = x.err
	var pieces [][]byte
	if x.response != nil {
		pieces = x.encode()
		c.out.Writes = append(c.out.Writes, pieces...)
		c.used = c.used || !x.isHandshake()
		c.coalescer.sending = false
	} else {
		c.undelivered = append(c.undelivered, x.undo...)
	}
	if x.bill.paid > 0 {
		c.cfg.Memory.Complete(totalLength(pieces))
	}
	c.out.Spent = append(c.out.Spent, x.lent...)
	return true
}

var errNoLogin = errors.New("this node asks who you are: set the client's security protocol to SASL, or give it a certificate if the listener's protocol is SSL")

func (c *Conn) startNext() bool {
	if c.started == len(c.exchanges) {
		return false
	}
	x := c.exchanges[c.started]
	if c.started > 0 && !(x.overlaps() && c.exchanges[c.started-1].overlaps()) {
		return false
	}
	if !x.pay() {
		return false
	}
	c.started++
	switch {
	case x.err != nil:
	case c.cfg.LoginRequired && !x.isHandshake():
		c.cfg.Witness.Refused(errNoLogin)
		x.hangUp(errNoLogin)
	case x.key == kmsg.SASLHandshake, x.key == kmsg.SASLAuthenticate, c.cfg.Begin == nil:
		x.start()
	default:
		if err := c.cfg.Begin(); err != nil {
			x.hangUp(err)
		} else {
			x.start()
		}
	}
	return true
}

// shift removes the first element of a queue, and returns it.
func shift[T any](queue *[]T) T {
	first := (*queue)[0]
	clear((*queue)[:1])
	*queue = (*queue)[1:]
	return first
}
