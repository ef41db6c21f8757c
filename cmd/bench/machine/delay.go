package machine

import (
	"net"
	"sync"
	"time"
)

// One direction of a connection holds at most maxChunks reads of up to chunkBytes.
const chunkBytes, maxChunks = 256 << 10, 1024

type chunk struct {
	buffer [chunkBytes]byte
	length int
	due    time.Time
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// Delay starts a TCP proxy for target on a free loopback port. It delays each direction by d. Closing the
// listener stops new connections, and a connection ends when either side closes it.
//
// The proxy hides the delay from TCP itself, so it shows only the round trips and windows of the protocol above.
func Delay(target string, d time.Duration) (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go forward(near, far, d)
			go forward(far, near, d)
		}
	}()
	return l, nil
}

func forward(from, to net.Conn, d time.Duration) {
	defer to.Close()
	queue := make(chan *chunk, maxChunks)
	go func() {
		defer close(queue)
		for err := error(nil); err == nil; {
			c := chunks.Get().(*chunk)
			c.length, err = from.Read(c.buffer[:])
			c.due = time.Now().Add(d)
			queue <- c
		}
	}()
	for c := range queue {
		time.Sleep(time.Until(c.due))
		if _, err := to.Write(c.buffer[:c.length]); err != nil {
			from.Close() // ends the queue
		}
		chunks.Put(c)
	}
}
