package bridge

import (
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
	atVersion           = 6
	requestHeaderBytes  = 12
	responseHeaderBytes = 8
	// maxFrameBytes is the default of Kafka's socket.request.max.bytes.
	maxFrameBytes = 100 << 20
)

// errProtocol: the program's settings must change.
var errProtocol = errors.New("the simulated cluster serves only Kafka's protocol and Reprise's")

type header struct {
	key         kmsg.Key
	version     int16
	correlation int32
	// mechanism is that of a SaslHandshake.
	mechanism string
}

func readRequest(from io.Reader) (header, []byte, error) {
	frame, err := readFrame(from, requestHeaderBytes)
	if err != nil {
		return header{}, nil, err
	}
	h := header{key: kmsg.Key(binary.BigEndian.Uint16(frame[4:])), version: int16(binary.BigEndian.Uint16(frame[atVersion:])), correlation: int32At(frame, 8)}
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

// rewrite returns a response with the addresses of the ports.
func (p *Ports) rewrite(h header, frame []byte) ([]byte, error) {
	response, body := h.key.Response(), responseHeaderBytes
	if response.SetVersion(h.version); response.IsFlexible() {
		body++ // a node's headers have no tagged fields
	}
	if err := response.ReadFrom(frame[min(body, len(frame)):]); err != nil {
		return nil, err
	}
	changed := h.key == kmsg.SASLHandshake
	translate := func(host *string, port *int32) { p.translate(host, port); changed = true }
	switch r := response.(type) {
	case *kmsg.SASLHandshakeResponse: // see logIn
		r.ErrorCode, r.SupportedMechanisms = 0, []string{h.mechanism}
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.DescribeClusterResponse:
		for i := range r.Brokers {
			translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.FindCoordinatorResponse:
		translate(&r.Host, &r.Port)
		for i := range r.Coordinators {
			translate(&r.Coordinators[i].Host, &r.Coordinators[i].Port)
		}
	case *kmsg.ProduceResponse:
		for i := range r.Brokers {
			translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.FetchResponse:
		for i := range r.Brokers {
			translate(&r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.ShareFetchResponse:
		for i := range r.NodeEndpoints {
			translate(&r.NodeEndpoints[i].Host, &r.NodeEndpoints[i].Port)
		}
	case *kmsg.ShareAcknowledgeResponse:
		for i := range r.NodeEndpoints {
			translate(&r.NodeEndpoints[i].Host, &r.NodeEndpoints[i].Port)
		}
	}
	if !changed {
		return frame, nil // encoding would copy the records
	}
	return encodeResponse(h, response), nil
}

func encodeResponse(h header, response kmsg.Response) []byte {
	frame := binary.BigEndian.AppendUint32(make([]byte, sizeBytes), uint32(h.correlation))
	if response.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = response.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame
}
