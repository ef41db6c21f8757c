// Package memconn gives the goroutines of a testing/synctest bubble a net.Conn over a stream of the
// simulated world. They block durably on it, so virtual time advances while they wait.
//
// The package owns the buffers between the two sides. The program's goroutines never touch the world:
// what they do takes effect when the world's goroutine calls Flush.
package memconn

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
	"github.com/reprise-mq/reprise/sim/world"
)

// maxConns bounds the open connections of a process, as the limit on its file descriptors would.
const maxConns = 1024

// Owner is the process to which connections belong.
type Owner interface {
	// Wake asks for a call of Flush. Any goroutine may call it, and it must not block.
	Wake()
	// Sending is called during Flush with the API key of each Kafka request that is about to set out. If it
	// returns true, the connection sends nothing until Release.
	Sending(kmsg.Key) (hold bool)
	// ForgoesAcks is called during Flush once a produce has had acks=0.
	ForgoesAcks()
	// Tap returns what changes the answers on a new connection, or nil.
	Tap(answers.Link) *answers.Tap
}

// Dialer has the connections of one process, from its start to its end.
type Dialer struct {
	host  *world.Host
	owner Owner

	// mutex guards the fields below and those of the connections. Nobody waits while holding it.
	mutex sync.Mutex
	// dialed are the connections since the last Flush, which gives them streams and moves them to open.
	dialed, open []*conn
	// awake: a Flush has been asked for.
	awake, killed bool
}

// NewDialer returns a dialer for the process that a host runs.
func NewDialer(host *world.Host, owner Owner) *Dialer { return &Dialer{host: host, owner: owner} }

// DialContext opens a connection. It does not wait for the other end, because some clients hold a
// mutex while they dial. As with TCP Fast Open, a later Read or Write reports a refusal.
func (d *Dialer) DialContext(ctx context.Context, network, to string) (net.Conn, error) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	c := &conn{dialer: d, remote: address(to), changed: sync.NewCond(&d.mutex)}
	_, _, err := net.SplitHostPort(to)
	switch {
	case err != nil:
	case network != "tcp" && network != "tcp4" && network != "tcp6":
		err = net.UnknownNetworkError(network)
	case ctx.Err() != nil:
		err = ctx.Err()
	case d.killed:
		err = os.NewSyscallError("connect", syscall.ENETDOWN)
	case len(d.dialed)+len(d.open) >= maxConns:
		err = os.NewSyscallError("socket", syscall.EMFILE)
	default:
		d.dialed = append(d.dialed, c)
		d.wake()
		return c, nil
	}
	return nil, c.opError("dial", err)
}

func (d *Dialer) wake() {
	if !d.awake {
		d.awake = true
		d.owner.Wake()
	}
}

// Flush carries out what the program has done since the last call. The order depends on the
// connections, and not on which goroutine came first.
func (d *Dialer) Flush() {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.awake = false
	slices.SortStableFunc(d.dialed, func(a, b *conn) int {
		return cmp.Or(cmp.Compare(a.remote, b.remote), bytes.Compare(a.unsent, b.unsent))
	})
	d.open, d.dialed = append(d.open, d.dialed...), nil
	for _, c := range d.open {
		c.flush()
	}
	d.open = slices.DeleteFunc(d.open, func(c *conn) bool { return c.closed })
}

// Release sends what Owner.Sending has held back, unless the program has closed its connection meanwhile.
func (d *Dialer) Release() {
	d.mutex.Lock()
	for _, c := range d.open {
		c.held = c.held && c.closed
	}
	d.mutex.Unlock()
	d.Flush()
}

// Kill resets all connections and refuses new ones. What is in their buffers is lost.
func (d *Dialer) Kill() {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	for _, c := range slices.Concat(d.open, d.dialed) {
		c.unread.Reset()
		c.ended = syscall.ECONNRESET
		c.changed.Broadcast()
	}
	d.killed, d.open, d.dialed = true, nil, nil
}

// address implements net.Addr.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
