package detour

import (
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// Send implements env.Network.
func (r *Router) Send(to env.Endpoint, m *api.Message) {
	if via := r.Link(to).Via; via != "" {
		to, m = via, wrap(&api.Detour{ClusterId: r.cluster, To: string(to), Message: m})
	}
	r.network.Send(to, m)
}

// Receive takes each message that arrives. It returns the message that the node has to handle, with its
// original sender, or nil.
func (r *Router) Receive(from env.Endpoint, m *api.Message) (env.Endpoint, *api.Message) {
	l, probe, d := r.byAddress[from], m.GetProbe(), m.GetDetour()
	if l != nil {
		l.silent = 0 // any message counts, because a probe may wait behind others
	}
	switch {
	case probe == nil && d == nil:
		return from, m
	case l == nil:
	case probe.GetClusterId() == r.cluster:
		l.theirs = probe
	case d.GetClusterId() != r.cluster || !d.GetMessage().GetPeer().IsWhole():
	case d.GetFrom() != "" && !peerbatch.IsIntact(d.GetMessage().GetPeer()):
	case d.GetFrom() != "":
		return env.Endpoint(d.GetFrom()), d.GetMessage()
	case r.byAddress[env.Endpoint(d.GetTo())].works():
		// The second hop is always direct, so no message can travel in a circle.
		r.network.Send(env.Endpoint(d.GetTo()), wrap(&api.Detour{ClusterId: r.cluster, From: string(from), Message: d.GetMessage()}))
	}
	return from, nil
}

func wrap(d *api.Detour) *api.Message { return &api.Message{Body: &api.Message_Detour{Detour: d}} }

// Lender returns a lender that takes the router's routes, or nil for nil.
func (r *Router) Lender(direct env.Lender) env.Lender {
	if direct == nil {
		return nil
	}
	return lender{direct, r}
}

type lender struct {
	env.Lender
	router *Router
}

// Numbers of the fields around a message on a detour.
const (
	fieldDetour  = 9 // of api.Message
	fieldMessage = 4 // of api.Detour
)

// SendPieces implements env.Lender.
func (l lender) SendPieces(to env.Endpoint, pieces [][]byte, sum uint32) {
	if via := l.router.Link(to).Via; via != "" {
		head, err := proto.MarshalOptions{Deterministic: true}.Marshal(&api.Detour{ClusterId: l.router.cluster, To: string(to)})
		if err != nil {
			panic("detour: message cannot be encoded")
		}
		pieces, sum = peerbatch.Enclose(fieldMessage, nil, pieces, sum)
		pieces, sum = peerbatch.Enclose(fieldDetour, head, pieces, sum)
		to = via
	}
	l.Lender.SendPieces(to, pieces, sum)
}
