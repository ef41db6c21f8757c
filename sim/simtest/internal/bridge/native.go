package bridge

import (
	"net"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// nativeRelay is a connection in Reprise's own protocol. The server of a real node speaks gRPC on it, and
// has the relay as its rpc.Inbox.
type nativeRelay struct {
	*Session
	program net.Conn
	node    env.Endpoint
	server  *rpc.Network
}

func (s *Session) relayNative(program net.Conn, node string) {
	r := &nativeRelay{Session: s, program: program, node: env.Endpoint(node)}
	r.server = rpc.NewNetwork(r.node, r, rpc.Credentials{})
	defer r.server.Close()
	_ = r.server.Serve(listenTo(program)) // the error says that the connection has ended
}

func (r *nativeRelay) Receive(from env.Endpoint, m *api.Message, size int) bool {
	r.hooks.Requested(size)
	return r.hooks.Ask(r.node, proto.CloneOf(m.GetRequest()), func(a *api.Response) {
		if a == nil {
			go r.program.Close() // with TLS it may block
			return
		}
		r.ports.translateAll(a)
		r.server.Send(from, &api.Message{Body: &api.Message_Response{Response: a}})
	})
}

func (*nativeRelay) Lost(env.Endpoint) {}

// translateAll replaces the nodes' addresses at any depth, because each error may name a leader.
func (p *Ports) translateAll(a *api.Response) {
	_ = protorange.Range(a.ProtoReflect(), func(path protopath.Values) error { // this function never fails
		last := path.Index(-1)
		if field := last.Step.FieldDescriptor(); field != nil && strings.HasSuffix(string(field.Name()), "address") {
			if i := slices.Index(p.nodes, last.Value.String()); i >= 0 {
				path.Index(-2).Value.Message().Set(field, protoreflect.ValueOfString(p.all[i].address.String()))
			}
		}
		return nil
	})
}

// soleConn is a connection, and a listener that accepts only that. Close closes both.
type soleConn struct {
	net.Conn
	backlog chan net.Conn
	closing sync.Once
}

func listenTo(conn net.Conn) net.Listener {
	c := &soleConn{Conn: conn, backlog: make(chan net.Conn, 1)}
	c.backlog <- c
	return c
}

func (c *soleConn) Accept() (net.Conn, error) {
	if conn, open := <-c.backlog; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (c *soleConn) Addr() net.Addr { return c.LocalAddr() }

func (c *soleConn) Close() error {
	c.closing.Do(func() { close(c.backlog) })
	return c.Conn.Close()
}
