package world

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// loanTime is how long after Lend the world checks the pieces. A slow link would read them that late.
const loanTime = env.Second

// Lend implements env.Lender.
func (s sender) Lend(to env.Endpoint, pieces [][]byte) {
	sent, m := bytes.Join(pieces, nil), &api.Message{}
	if proto.Unmarshal(sent, m) != nil {
		panic(fmt.Sprintf("world: %s has lent %d bytes that are no message", s.h.Name, len(sent)))
	}
	s.Send(to, m)
	s.h.world.Agenda.After(loanTime, func() {
		if !bytes.Equal(bytes.Join(pieces, nil), sent) {
			panic(fmt.Sprintf("world: %s has changed a message of %d bytes that it had lent for %s", s.h.Name, len(sent), to))
		}
	})
}
