package world

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// loanTime is the least time after which the world checks lent pieces again. A slow link would read them that late.
const loanTime = env.Second

type lender struct {
	h       *Host
	network env.Network
	// loans gather for loanTime, so that they share the event of their second check.
	loans []loan
}

type loan struct {
	pieces [][]byte
	sum    uint32
}

// Deliver implements env.Lender. It overwrites the memory, as its next user would.
func (s *lender) Deliver(to env.Endpoint, r *api.Response, memory []byte) bool {
	s.network.Send(to, &api.Message{Body: &api.Message_Response{Response: r}})
	clear(memory[:cap(memory)])
	return true
}

// Allocate implements env.Lender.
func (*lender) Allocate(length int) []byte { return bytes.Repeat([]byte{0xa5}, length) }

// SendPieces implements env.Lender.
func (s *lender) SendPieces(to env.Endpoint, pieces [][]byte, sum uint32) {
	sent, m := bytes.Join(pieces, nil), &api.Message{}
	if crc32.Checksum(sent, castagnoli) != sum {
		s.h.world.Failed(s.h, fmt.Sprintf("world: %s has lent %d bytes for %s that do not match their CRC", s.h.Name, len(sent), to))
		return
	}
	if proto.Unmarshal(sent, m) != nil {
		panic(fmt.Sprintf("world: %s has lent %d bytes that are no message", s.h.Name, len(sent)))
	}
	s.network.Send(to, m)
	if s.loans = append(s.loans, loan{pieces, sum}); len(s.loans) == 1 {
		s.h.world.Agenda.After(loanTime, func() {
			loans := s.loans
			s.loans = nil
			s.h.world.Agenda.After(loanTime, func() { s.check(loans) })
		})
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *lender) check(loans []loan) {
	for _, l := range loans {
		sum := uint32(0)
		for _, piece := range l.pieces {
			sum = crc32.Update(sum, castagnoli, piece)
		}
		if sum != l.sum {
			s.h.world.Failed(s.h, fmt.Sprintf("world: %s has changed a message that it had lent", s.h.Name))
			break
		}
	}
}
