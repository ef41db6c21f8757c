package rpc

import (
	"math"

	"google.golang.org/grpc/mem"

	"github.com/reprise-mq/reprise/broker/api"
)

// Nodes from before cluster level 10 read a whole message before they learn its size. So a client announces
// a large one, and sends it when the node has answered; see Requests.next_bytes.
const (
	// largeBytes is the size above which a message is announced.
	largeBytes = 4 << 20
	// announcementID is the id of the empty request whose answer lets the client go on.
	announcementID = math.MaxUint64
)

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// SendMsg implements stream. It announces a large message, and waits for the node.
func (s clientStream) SendMsg(message any) error {
	if size := mem.BufferSlice(message.(encoded)).Len(); size > largeBytes {
		if err := s.Send(&Requests{NextBytes: uint32(size), Requests: []*api.Request{{Id: announcementID}}}); err != nil {
			return err
		}
		select {
		case <-s.admitted:
		case <-s.Context().Done():
			return s.Context().Err()
		}
	}
	return s.BidiStreamingClient.SendMsg(message)
}
