package world

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Unwrap shows the first hop of a detour as its sender means it: it returns the name of the final
// receiver, and the inner message. It returns any other message as it is, so a judge sees each one once.
func (w *World) Unwrap(to env.Endpoint, m *api.Message) (env.Endpoint, *api.Message) {
	if d := m.GetDetour(); d.GetTo() != "" {
		if target := w.at[env.Endpoint(d.GetTo())]; target != nil {
			return target.Name, d.GetMessage()
		}
	}
	return to, m
}

// Origin returns the address of the node that first sent a delivered frame. That is from, except on the
// second hop of a detour. A byte stream delivers no frame.
func Origin(from env.Endpoint, frame []byte) env.Endpoint {
	const checksumBytes, fieldDetour = 4, 9
	if field, _, _ := protowire.ConsumeTag(frame[min(checksumBytes, len(frame)):]); field == fieldDetour { // saves decoding all others
		if m, _ := api.DecodeFrame(frame); m.GetDetour().GetFrom() != "" {
			return env.Endpoint(m.GetDetour().GetFrom())
		}
	}
	return from
}
