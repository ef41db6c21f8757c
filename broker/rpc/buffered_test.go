package rpc

import (
	"bytes"
	"io"
	"net"
	"testing"

	"pgregory.net/rapid"
)

// burstConn delivers bytes in bursts. At the end of each burst, a reader of a socket would wait.
type burstConn struct {
	net.Conn
	bursts [][]byte
}

func (c *burstConn) Read(b []byte) (int, error) {
	n := copy(b, c.bursts[0])
	if c.bursts[0] = c.bursts[0][n:]; len(c.bursts[0]) == 0 {
		c.bursts = c.bursts[1:]
	}
	if len(c.bursts) == 0 {
		return n, io.EOF
	}
	return n, nil
}

func TestBufferedConnDeliversEveryByte(t *testing.T) {
	text := make([]byte, 3*bufferSize)
	for i := range text {
		text[i] = byte(i % 251)
	}
	sizes := rapid.SampledFrom([]int{1, 9, idleBufferSize - 1, idleBufferSize, idleBufferSize + 1, 16 << 10, bufferSize + idleBufferSize, len(text)})
	rapid.Check(t, func(t *rapid.T) {
		var bursts [][]byte
		for _, size := range rapid.SliceOfN(sizes, 1, 4).Draw(t, "bursts") {
			bursts = append(bursts, text[:size])
		}
		want, c := bytes.Join(bursts, nil), &bufferedConn{Conn: &burstConn{bursts: bursts}}
		var got bytes.Buffer
		_, err := io.CopyBuffer(struct{ io.Writer }{&got}, c, make([]byte, 8+sizes.Draw(t, "read")))
		if err != nil || !bytes.Equal(got.Bytes(), want) || c.borrowed != nil {
			t.Fatalf("%d of %d bytes, %v; a large buffer is kept: %t", got.Len(), len(want), err, c.borrowed != nil)
		}
	})
}
