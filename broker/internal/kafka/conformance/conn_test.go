package conformance_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// What a script shows in place of an answer.
const (
	closed = "closes the connection"
	silent = "no answer"
)

// A conn is a connection to a broker. Correlation ids count its requests.
type conn struct {
	socket   net.Conn
	reader   *bufio.Reader
	sent     []kmsg.Request
	answered int
	broken   bool
}

func (c *conn) call(request kmsg.Request) (kmsg.Response, error) {
	c.send(request, 0)
	return c.receive()
}

// send writes a request with so many extra bytes in its frame, or fewer if extra is negative.
func (c *conn) send(request kmsg.Request, extra int) {
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("script")).AppendRequest(nil, request, int32(len(c.sent)))
	body := make([]byte, len(frame)-4+extra)
	copy(body, frame[4:])
	c.sent = append(c.sent, request)
	c.write(withSize(body))
}

func withSize(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// write ignores errors, because the next read reports a closed connection.
func (c *conn) write(frame []byte) {
	c.socket.SetWriteDeadline(time.Now().Add(patience))
	c.socket.Write(frame)
}

// receive reads the answer to the oldest request that has none.
func (c *conn) receive() (kmsg.Response, error) {
	frame, err := c.readFrame()
	if err != nil {
		return nil, err
	}
	response := c.sent[c.answered].ResponseKind()
	header := binary.BigEndian.AppendUint32(nil, uint32(c.answered))
	c.answered++
	negotiates := kmsg.Key(response.Key()) == kmsg.ApiVersions
	if response.IsFlexible() && !negotiates {
		header = append(header, 0)
	}
	body, ok := bytes.CutPrefix(frame, header)
	if !ok {
		return nil, fmt.Errorf("the answer %x lacks the header %x", frame, header)
	}
	if negotiates && response.GetVersion() > requests[kmsg.ApiVersions].versions[high] {
		response.SetVersion(0)
	}
	return response, response.ReadFrom(body)
}

func (c *conn) readFrame() ([]byte, error) {
	c.socket.SetReadDeadline(time.Now().Add(patience))
	var size uint32
	if err := binary.Read(c.reader, binary.BigEndian, &size); err != nil {
		return nil, errors.New(c.fail(err))
	}
	return io.ReadAll(io.LimitReader(c.reader, int64(size)))
}

// peek says what the broker does within a time, without reading an answer.
func (c *conn) peek(wait time.Duration) string {
	c.socket.SetReadDeadline(time.Now().Add(wait))
	if _, err := c.reader.Peek(1); err != nil {
		return c.fail(err)
	}
	return "answers"
}

// probe shows that the last request gets no answer: the next answer is that of another request.
func (c *conn) probe() string {
	c.answered++
	if _, err := c.call(kmsg.NewPtrApiVersionsRequest()); err != nil {
		return err.Error()
	}
	return "answers the next request"
}

func (c *conn) fail(err error) string {
	c.broken = true
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return silent
	}
	return closed
}
