package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// ClientNetwork is the network of a client: it connects to nodes.
type ClientNetwork struct {
	nodes dialer
	login Login
	token TokenSource
}

var _ env.Network = (*ClientNetwork)(nil)

// NewClientNetwork makes the network of a client.
func NewClientNetwork(inbox Inbox, c Credentials) *ClientNetwork {
	n := &ClientNetwork{login: c.Login, token: c.Token, nodes: newDialer(inbox, c)}
	n.nodes.open = n.openLink
	return n
}

// Hold makes room in the queue of each link for so many further bytes of records. Call it before Send.
func (n *ClientNetwork) Hold(bytes int) { n.nodes.extraBytes = bytes }

// DialBy sets the function that opens connections to nodes. Call it before Send.
func (n *ClientNetwork) DialBy(dial func(context.Context, string) (net.Conn, error)) {
	n.nodes.connect = dial
}

// Send queues a request; see env.Network. It never waits.
func (n *ClientNetwork) Send(to env.Endpoint, m *api.Message) {
	q := m.GetRequest()
	n.nodes.send(to, encode(&Requests{Requests: []*api.Request{q}}), !session.WantsAnswer(q))
}

// Trouble says why the last link to a node broke or could not be made.
func (n *ClientNetwork) Trouble(with env.Endpoint) Trouble { return n.nodes.trouble(with) }

// Close closes every link. It first waits a short time, so that requests that get no answer (such
// as acks=0) still arrive.
func (n *ClientNetwork) Close() { n.nodes.close() }

func (n *ClientNetwork) openLink(ctx context.Context, conn *grpc.ClientConn) (stream, error) {
	s, err := NewBrokerClient(conn).Link(ctx)
	opened := clientStream{BidiStreamingClient: s, inbox: n.nodes.inbox, admitted: make(chan struct{}, 1)}
	switch {
	case err != nil:
		return nil, err
	case n.token != nil:
		opened.token = &tokenLogin{source: n.token, answers: make(chan *api.Response, 1)}
		err = opened.token.begin(ctx, s)
	case n.login != nil:
		err = n.authenticate(s)
	}
	if err == nil {
		return opened, nil
	}
	why := api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "%v", err)
	// After a failed authentication, return a stream that fails each request locally with the
	// reason. Sending the requests would hide the reason, because the node drops a connection that
	// sends more than strangerBytes without authenticating.
	if refused := (refusalError{}); errors.As(err, &refused) {
		why = refused.cause
	} else if _, broken := status.FromError(err); broken || errors.Is(err, io.EOF) {
		return nil, err
	}
	return unproven{why: why, answers: make(chan *api.Response), sent: make(chan struct{}), ended: ctx.Done(), inbox: n.nodes.inbox}, nil
}

// authenticate proves the client's user and password to a node.
func (n *ClientNetwork) authenticate(s grpc.BidiStreamingClient[Requests, Responses]) error {
	user, password, err := n.login()
	if err != nil {
		return err
	}
	return prove(user, password, func(m *Sasl) error { return s.Send(&Requests{Sasl: m}) }, func() (*Sasl, error) {
		answer, err := s.Recv()
		return answer.GetSasl(), err
	})
}

// unproven stands in for a stream whose authentication has failed. It sends nothing, and answers
// each request locally with the authentication error.
type unproven struct {
	why     *api.Error
	answers chan *api.Response
	sent    chan struct{} // closed when no further request comes
	ended   <-chan struct{}
	inbox   Inbox
}

// SendMsg implements stream.
func (u unproven) SendMsg(message any) error {
	requests := &Requests{}
	if err := proto.Unmarshal(mem.BufferSlice(message.(encoded)).Materialize(), requests); err != nil {
		return err
	}
	for _, q := range requests.Requests {
		if !session.WantsAnswer(q) {
			continue
		}
		select {
		case u.answers <- &api.Response{Id: q.Id, Error: u.why}:
		case <-u.ended:
			return context.Canceled
		}
	}
	return nil
}

// CloseSend implements stream.
func (u unproven) CloseSend() error {
	close(u.sent)
	return nil
}

// receive implements stream. It ends the link after refusalTime. The next request then opens a new
// link, and the client authenticates again.
func (u unproven) receive(l *link) error {
	late := time.NewTimer(refusalTime)
	defer late.Stop()
	for {
		select {
		case r := <-u.answers:
			l.used.Store(true)
			if !u.inbox.Receive(l.to, &api.Message{Body: &api.Message_Response{Response: r}}, 0) {
				return nil
			}
		case <-late.C:
			l.dialer.retire(l)
		case <-u.sent:
			return nil
		case <-u.ended:
			return nil
		}
	}
}

// clientStream is a link to a node.
type clientStream struct {
	grpc.BidiStreamingClient[Requests, Responses]
	inbox Inbox
	// admitted is signalled when the node has answered an announcement.
	admitted chan struct{}
	// token is nil unless the link has logged in with one.
	token *tokenLogin
}

// receive implements stream. It keeps reading even after the inbox has closed, because returning
// would abort the link and drop requests that are still on their way.
func (s clientStream) receive(l *link) error {
	if s.token != nil {
		l.dialer.running.Go(func() { s.token.renew(l) })
	}
	for ended := false; ; {
		batch, err := s.Recv()
		if err != nil {
			return err
		}
		l.used.Store(true)
		for _, r := range batch.Responses {
			if r.GetId() == tokenID && s.token != nil {
				s.token.take(r)
				continue
			}
			if r.GetError().GetCode() == api.Code_SASL_AUTHENTICATION_FAILED {
				l.dialer.retire(l)
			}
			if r.GetId() == announcementID {
				signal(s.admitted)
				continue
			}
			m := &api.Message{Body: &api.Message_Response{Response: r}}
			ended = ended || !s.inbox.Receive(l.to, m, len(r.GetFetch().GetBatches()))
		}
	}
}
