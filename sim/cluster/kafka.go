package cluster

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/kafkaport"
	"github.com/reprise-mq/reprise/sim/internal/kafkaorder"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/world"
)

// serveKafka starts a broker behind the gateway for Kafka's protocol, which takes the host's streams.
func (n *Node) serveKafka(p world.Place) env.Process {
	port := kafkaport.New(p.Clock, p.Network, p.Random.Split("kafka"))
	p.Clock, p.Network = port, port
	port.Process = n.startBroker(p)
	port.Level, port.ServesACLs = n.broker.Level, n.run.Plan.HasKafkaAdmin()
	port.HasQuotas, port.Coalesces = n.broker.HasQuotas, n.run.Plan.Config.Coalesce
	port.Eager = n.run.Plan.Config.Eager
	n.Host.Listen(func(s *world.Stream) world.Receiver {
		n.run.Recording.SpeaksKafka(s.Name)
		port.CreatesTopics = n.run.Program != nil && n.run.Program.CreatesTopics
		if n.run.Program != nil || n.run.BlackBox {
			return port.Accept(s.Name, socket{s, n})
		}
		judged := &judgedConn{socket: socket{s, n}}
		judged.order = kafkaorder.New(judged.fail)
		judged.gateway = port.Accept(s.Name, judged)
		return judged
	})
	return port
}

// socket implements kafkaport.Socket.
type socket struct {
	*world.Stream
	node *Node
}

func (s socket) Close(reason error) {
	const closes = "closes a Kafka connection of "
	s.node.run.Recording.NoteAs(closes, s.node.Host.Name, closes+recording.Name(s.Name)+": "+reason.Error())
	if s.node.HungUp != nil {
		s.node.HungUp(s.Name, reason)
	}
	s.Stream.Close()
}

// judgedConn shows a judge what the gateway gets and does. It implements kafkaport.Socket and world.Receiver.
type judgedConn struct {
	socket
	gateway *kafkaport.Conn
	order   *kafkaorder.Judge
}

func (c *judgedConn) Received(data []byte) {
	c.order.Received(data)
	c.gateway.Received(data)
}

func (c *judgedConn) Closed() { c.gateway.Closed() }

func (c *judgedConn) Write(data []byte) {
	c.order.Written(data)
	c.socket.Write(data)
}

func (c *judgedConn) Show(m *api.Message) {
	c.socket.Show(m)
	c.order.Passed(m)
}

func (c *judgedConn) fail(problem string) {
	host := c.node.Host.Name
	c.node.run.FailAbout(kafkaorder.Overtaken, oracle.About(oracle.Clients).On(host), "on connection %s of %s, %s", c.Name, host, problem)
}
