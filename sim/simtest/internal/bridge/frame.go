package bridge

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The headers of frames, as far as the bridge reads them:
//
//	request:   size (4) | API key (2) | version (2) | correlation id (4)
//	response:  size (4) | correlation id (4)
const (
	sizeBytes           = 4
	requestHeaderBytes  = 12
	responseHeaderBytes = 8
	// maxFrameBytes is the default of Kafka's socket.request.max.bytes.
	maxFrameBytes = 100 << 20
)

// errProtocol: the program's settings must change.
var errProtocol = errors.New("the simulated cluster serves only Kafka's protocol, with security.protocol=PLAINTEXT")

type header struct {
	key         kmsg.Key
	version     int16
	correlation int32
}

func readRequest(from *bufio.Reader) (header, []byte, error) {
	start, err := from.Peek(sizeBytes)
	switch {
	case err != nil:
		return header{}, nil, err
	case bytes.HasPrefix(start, []byte{0x16, 0x03}):
		return header{}, nil, fmt.Errorf("speaks TLS, but %w", errProtocol)
	case string(start) == "PRI ":
		return header{}, nil, fmt.Errorf("speaks gRPC, as Reprise's own client does, but %w", errProtocol)
	}
	frame, err := readFrame(from, requestHeaderBytes)
	if err != nil {
		return header{}, nil, err
	}
	h := header{kmsg.Key(binary.BigEndian.Uint16(frame[4:])), int16(binary.BigEndian.Uint16(frame[6:])), int32At(frame, 8)}
	if h.key == kmsg.SASLHandshake {
		return header{}, nil, fmt.Errorf("logs in with SASL, but %w", errProtocol)
	}
	return h, frame, nil
}

// readFrame returns a frame with its size. Memory grows with the bytes that arrive, not with that size.
func readFrame(from io.Reader, headerBytes int32) ([]byte, error) {
	start := make([]byte, sizeBytes)
	if _, err := io.ReadFull(from, start); err != nil {
		return nil, err
	}
	size := int32At(start, 0)
	if size < headerBytes-sizeBytes || size > maxFrameBytes {
		return nil, fmt.Errorf("sends %q, which begins no request of up to %d MiB; %w", start, maxFrameBytes>>20, errProtocol)
	}
	frame := bytes.NewBuffer(start)
	_, err := io.CopyN(frame, from, int64(size))
	return frame.Bytes(), err
}

func int32At(frame []byte, at int) int32 { return int32(binary.BigEndian.Uint32(frame[at:])) }

// rewrite returns a response with the addresses of the ports. Produce and Fetch need no rewriting, because
// a node puts no addresses into its leader hints.
func (p *Ports) rewrite(h header, frame []byte) ([]byte, error) {
	response, body := h.key.Response(), responseHeaderBytes
	if response.SetVersion(h.version); response.IsFlexible() {
		body++ // a node's headers have no tagged fields
	}
	if err := response.ReadFrom(frame[min(body, len(frame)):]); err != nil {
		return nil, err
	}
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			p.translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.DescribeClusterResponse:
		for i := range r.Brokers {
			p.translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.FindCoordinatorResponse:
		p.translate(&r.Host, &r.Port)
		for i := range r.Coordinators {
			p.translate(&r.Coordinators[i].Host, &r.Coordinators[i].Port)
		}
	}
	frame = response.AppendTo(frame[:body:body])
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame, nil
}
