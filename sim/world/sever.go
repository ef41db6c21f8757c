package world

import "github.com/reprise-mq/reprise/broker/env"

// Sever breaks the connection or stream that its node knows by a name, such as c1#7. What is on its way is lost.
func (w *World) Sever(name env.Endpoint) {
	if c := w.network.named[name]; c != nil {
		w.network.sever(c)
	}
	for _, s := range w.network.streams {
		if s.Name == name {
			s.sever()
		}
	}
}

// Sever breaks the stream. What is on its way is lost.
func (s *Stream) Sever() { s.sever() }

// IsIntact reports whether the connection or stream of such a name still carries messages.
func (w *World) IsIntact(name env.Endpoint) bool {
	if c := w.network.named[name]; c != nil {
		return !c.broken
	}
	return w.IsOpen(name)
}
