// Package kafkaport runs the gateway for Kafka's protocol inside a node's own process, without
// goroutines or sockets. It does for simulated nodes what package rpc does for real ones, except that it
// authenticates nobody.
//
// This package is not a stable API.
package kafkaport

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Port stands between a node and its world. To the node it is the env.Clock and the env.Network, and to
// the driver it is the env.Process.
type Port struct {
	// Process is the node. Set it before the driver makes its first call.
	env.Process
	env.Clock
	// Level returns the cluster level as the node knows it. Set it with Process.
	Level func() api.Level
	// HasQuotas reports whether the node knows of any quota. Set it with Process.
	HasQuotas func() bool
	// ServesACLs: the gateway works as on a node with --auth, at which every client is a superuser.
	ServesACLs bool
	// CreatesTopics: new connections work as on a node with --auto-create-topics.
	CreatesTopics bool
	// Coalesces: the node is short of CPU in three of four seconds, and has many consumers in two of those.
	Coalesces bool
	// Eager: new connections work as on a node with broker.Config.Eager.
	Eager bool

	network env.Network
	random  *prng.Stream
	conns   map[env.Endpoint]*Conn
	// answers are the node's answers that their connections have not got yet. They wait for Flush,
	// because they may lead to requests, and the node takes none while it sends.
	answers []answer
	// timers has nodeTimer, and the timer of each connection.
	timers    timers.Queue
	nodeTimer timers.Timer
}

type answer struct {
	to       *Conn
	response *api.Response
}

// Socket is the node's end of a client's connection.
type Socket interface {
	// Write sends bytes, which then belong to the socket.
	Write(data []byte)
	// Close closes the connection after what was written.
	Close(reason error)
	// Show sees each request that the gateway makes of the node, and each response. It must not keep
	// the message.
	Show(*api.Message)
}

// New returns a port without connections.
func New(clock env.Clock, network env.Network, random *prng.Stream) *Port {
	p := &Port{Clock: clock, network: network, random: random, conns: make(map[env.Endpoint]*Conn)}
	p.nodeTimer.Do = func() { p.Process.Wake() }
	return p
}

// Accept serves a new connection. The node knows it by the name, which no other endpoint may have.
func (p *Port) Accept(name env.Endpoint, s Socket) *Conn {
	config := kafka.Config{Host: string(name), Level: p.Level, EnforcesACLs: p.ServesACLs, AutoCreateTopics: p.CreatesTopics, Random: prng.New(p.random.Uint64())}
	config.HasQuotas = p.HasQuotas
	config.Eager = p.Eager
	if p.Coalesces {
		config.Coalescing = p.coalescing
	}
	c := &Conn{port: p, name: name, socket: s, gateway: kafka.NewConn(config)}
	c.timer.Do = func() {
		c.gateway.Wake(p.Now())
		c.advance()
	}
	p.conns[name] = c
	return c
}

// smallProduceBytes is about the size of three produces of a simulated client.
const smallProduceBytes = 768

func (p *Port) coalescing() kafka.Coalescing {
	second := p.Now() / env.Second % 4
	if second == 0 {
		return kafka.Coalescing{}
	}
	how := kafka.NewCoalescing(env.Time(p.Wall())*env.Millisecond, second != 2)
	if second != 1 {
		// Simulated clients send small batches, and get their answers fast. With the usual thresholds they would
		// seldom be delayed, and never end a delay by the size of their batches.
		how.ProduceBytes = int(second-1) * smallProduceBytes
		how.ReplyTime = 0
	}
	return how
}

// Send implements env.Network.
func (p *Port) Send(to env.Endpoint, m *api.Message) {
	c := p.conns[to]
	if c == nil {
		p.network.Send(to, m)
		return
	}
	c.socket.Show(m)
	p.answers = append(p.answers, answer{c, proto.CloneOf(m.GetResponse())})
}

// WakeAt implements env.Clock.
func (p *Port) WakeAt(t env.Time) { p.setTimer(&p.nodeTimer, t) }

func (p *Port) setTimer(timer *timers.Timer, at env.Time) {
	if p.timers.Stop(timer); at != timers.Never {
		p.timers.Set(timer, at)
		p.Clock.WakeAt(p.timers.Next())
	}
}

// Wake implements env.Process.
func (p *Port) Wake() {
	if t := p.timers.PopDue(p.Now()); t != nil {
		t.Do()
	}
	if p.timers.Len() > 0 {
		p.Clock.WakeAt(p.timers.Next())
	}
}

// Flush implements env.Process.
func (p *Port) Flush() {
	for again := true; again; again = len(p.answers) > 0 {
		for i := 0; i < len(p.answers); i++ { // the list grows meanwhile
			c := p.answers[i].to
			c.gateway.Answer(p.Now(), p.answers[i].response)
			c.advance()
		}
		p.answers = nil
		p.Process.Flush()
	}
}

// Conn is a client's connection. A call of its methods is an event of the process, so Flush follows.
type Conn struct {
	port    *Port
	name    env.Endpoint
	socket  Socket
	gateway *kafka.Conn
	timer   timers.Timer
	// unread has the bytes that are no whole frame yet, or for which the gateway has no room.
	unread []byte
}

// Received takes the client's next bytes.
func (c *Conn) Received(data []byte) {
	c.unread = append(c.unread, data...)
	c.advance()
}

// Closed is called when the client is gone.
func (c *Conn) Closed() {
	delete(c.port.conns, c.name)
	c.port.timers.Stop(&c.timer)
	c.port.Lost(c.name)
}

// advance gives the gateway the frames that it takes, and carries out what it wants done.
func (c *Conn) advance() {
	if c.port.conns[c.name] != c {
		return
	}
	badFrame := c.readFrames()
	out := c.gateway.Take()
	if len(out.Writes) > 0 {
		c.socket.Write(bytes.Join(out.Writes, nil))
	}
	for _, q := range out.Requests {
		if r := q.GetAlterCredential(); r != nil {
			r.Decoy = make([]byte, access.KeyBytes) // a real session adds a secret
		}
		m := &api.Message{Body: &api.Message_Request{Request: q}}
		c.socket.Show(m)
		c.port.Receive(c.name, m)
	}
	c.port.setTimer(&c.timer, out.WakeAt)
	if err := cmp.Or(out.Err, badFrame); err != nil {
		c.socket.Close(err)
		c.Closed()
	}
}

func (c *Conn) readFrames() error {
	for c.gateway.HasRoom() {
		size, err := c.gateway.FrameSize(c.unread)
		if size == 0 || size > len(c.unread) {
			return err
		}
		if c.gateway.NeedsAdmission(c.unread) && !c.gateway.Admit(c.port.Now(), c.unread[:size], size) {
			return nil
		}
		c.gateway.Receive(c.port.Now(), c.unread[:size:size])
		c.unread = c.unread[size:]
	}
	return nil
}
