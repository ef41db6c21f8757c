package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"iter"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// stream is a link, from the point of view of the process that has opened it.
type stream interface {
	// SendMsg sends an encoded message.
	SendMsg(message any) error
	// CloseSend says that nothing more will be sent. The other end reads the rest, and then closes
	// the stream.
	CloseSend() error
	// receive delivers incoming messages until the stream ends, and returns the reason.
	receive(l *link) error
}

// dialer opens links on demand, and reports broken ones.
type dialer struct {
	inbox Inbox
	// options and credentials are used for every connection.
	options     []grpc.DialOption
	credentials credentials.TransportCredentials
	// fallsBack: a link uses plain text if the other side answers the TLS handshake in plain text.
	fallsBack bool
	// connect opens a network connection to an address.
	connect func(ctx context.Context, address string) (net.Conn, error)
	// open opens a stream on an established connection.
	open func(context.Context, *grpc.ClientConn) (stream, error)
	// patience is how long the first link to an endpoint may take to open.
	patience time.Duration
	// drain is how long close waits for the delivery of acks=0 requests.
	drain time.Duration
	// extraBytes is what a link may queue beyond maxQueued.
	extraBytes int
	// pauses: after a link has broken, the dialer pauses before it opens a new one.
	pauses bool
	// resend is TCP's least retransmission timeout, or 0 for the system's.
	resend time.Duration
	// report is called when a link cannot be made; it must not block.
	report func(what, to, why string)

	running sync.WaitGroup
	mu      sync.Mutex
	closed  bool
	// links holds the current link to each endpoint. It has at most maxDialed entries.
	links map[env.Endpoint]*link
	// retired holds links that accept no new messages, but still send their queues and receive
	// answers. It has at most maxDialed entries.
	retired map[*link]struct{}
	// troubles holds the last failure and the backoff of at most maxDialed endpoints.
	troubles map[env.Endpoint]dialState
}

func newDialer(inbox Inbox, c Credentials) dialer {
	return dialer{
		inbox: inbox, options: dialOptions(c), credentials: c.client(), patience: dialTimeout, drain: drainTime,
		connect: func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		},
		report: func(string, string, string) {},
		links:  make(map[env.Endpoint]*link), retired: make(map[*link]struct{}), troubles: make(map[env.Endpoint]dialState),
	}
}

// dialState is what the dialer remembers of an endpoint after its last link has ended.
type dialState struct {
	// patience is how long the next link may take to open.
	patience time.Duration
	// pause is how long the dialer waits after a failure before it opens a new link.
	pause time.Duration
	// until is the time at which the pause ends.
	until time.Time
	// accepted: the endpoint accepted the last TCP connection, whatever became of the handshake.
	accepted bool
	// Trouble says why the last link ended; the zero value means that no reason is known.
	Trouble
}

// send queues an encoded message for an endpoint. If no link can be opened now, it reports the link
// as lost. Pass last = true for an acks=0 request, so that closing the dialer waits for the message
// to be delivered.
func (d *dialer) send(to env.Endpoint, piece mem.Buffer, last bool) {
	d.sendPieces(to, mem.BufferSlice{piece}, last)
}

// sendPieces is send for a message in pieces.
func (d *dialer) sendPieces(to env.Endpoint, pieces mem.BufferSlice, last bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.links[to]
	if l == nil {
		l = d.dial(to)
	}
	if l == nil {
		d.inbox.Lost(to)
		return
	}
	l.used.Store(true)
	l.awaited = l.awaited || last
	l.silence.noteSent(pieces.Len())
	l.out.put(pieces...)
}

// dial starts to open a link. It returns nil if no link may be opened now.
func (d *dialer) dial(to env.Endpoint) *link {
	last := d.troubles[to]
	if d.closed || len(d.links)+len(d.retired) >= maxDialed || d.pauses && time.Now().Before(last.until) {
		return nil
	}
	l := &link{dialer: d, to: to, out: newOutbox(), credentials: d.credentials, patience: max(d.patience, last.patience)}
	l.out.extra = d.extraBytes
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.silence.timer = time.AfterFunc(quietTime, l.suspect)
	d.links[to] = l
	d.running.Go(l.run)
	return l
}

// noteReachable notes that an endpoint has opened a link to this process. So the endpoint can be
// reached, and the dialer forgets earlier trouble with it.
func (d *dialer) noteReachable(from env.Endpoint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.troubles[from]; known {
		d.troubles[from] = dialState{accepted: true}
	}
}

// retire takes a link out of use. The link still sends its queue and receives answers. The next
// message opens a new link.
func (d *dialer) retire(l *link) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.retireNow(l)
}

func (d *dialer) retireNow(l *link) {
	if d.links[l.to] == l {
		delete(d.links, l.to)
		d.retired[l] = struct{}{}
	}
	l.out.finish()
}

// retireIdle starts a graceful shutdown of a link if nothing was sent on it since the previous
// call.
func (d *dialer) retireIdle(l *link) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !l.used.Swap(false) {
		d.retireNow(l)
	}
}

// removeEndedLink removes a link that has ended, and reports it as lost. If there is already a
// newer link to the same endpoint, it reports nothing, because the process would think that the
// newer link is lost.
func (d *dialer) removeEndedLink(l *link) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.remember(l)
	delete(d.retired, l)
	if d.links[l.to] == l {
		delete(d.links, l.to)
	}
	if d.links[l.to] == nil {
		d.inbox.Lost(l.to)
	}
}

// remember records why a link has ended, and doubles the backoff before the next link to the
// endpoint. If the link timed out while opening, the dial timeout doubles too. Both are reset only
// if the link stayed open longer than retryMax, because a short-lived link was probably refused.
func (d *dialer) remember(l *link) {
	now := time.Now()
	next := d.troubles[l.to]
	switch {
	case l.lasted > retryMax:
		next = dialState{}
	case l.late:
		next.patience = min(2*l.patience, maxDialTimeout)
	}
	next.Trouble = l.trouble
	next.accepted, _ = l.attempt.state()
	next.pause = min(max(retryMin, 2*next.pause), retryMax)
	next.until = now.Add(next.pause)
	if len(d.troubles) >= maxDialed {
		for e, t := range d.troubles {
			if t.until.Before(now) {
				delete(d.troubles, e)
			}
		}
	}
	if len(d.troubles) < maxDialed {
		d.troubles[l.to] = next
	}
}

// trouble returns why the last link to an endpoint broke or could not be made.
func (d *dialer) trouble(with env.Endpoint) Trouble {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.troubles[with].Trouble
}

// accepts reports whether an endpoint has accepted the TCP connection of the current link, or of
// the last one.
func (d *dialer) accepts(at env.Endpoint) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.links[at]; l != nil {
		if reached, _ := l.attempt.state(); reached {
			return true
		}
	}
	return d.troubles[at].accepted
}

// close closes every link, and waits until all have ended. A link that has carried acks=0 requests
// first gets up to d.drain to deliver its queue.
func (d *dialer) close() {
	d.mu.Lock()
	d.closed = true
	for l := range d.allLinks() {
		if l.awaited {
			l.out.finish()
		} else {
			l.out.abort()
		}
	}
	d.mu.Unlock()
	late := time.AfterFunc(d.drain, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		for l := range d.allLinks() {
			l.out.abort()
			l.cancel()
		}
	})
	defer late.Stop()
	d.running.Wait()
}

// allLinks yields the links that have not ended.
func (d *dialer) allLinks() iter.Seq[*link] {
	return func(yield func(*link) bool) {
		for _, l := range d.links {
			if !yield(l) {
				return
			}
		}
		for l := range d.retired {
			if !yield(l) {
				return
			}
		}
	}
}

// link is one stream that this process opened to an endpoint.
type link struct {
	dialer *dialer
	to     env.Endpoint
	out    *outbox
	ctx    context.Context
	cancel func()
	used   atomic.Bool // a message was sent since the last periodic idle check
	// awaited: the link has carried an acks=0 request, so close waits for the queue's delivery.
	awaited bool
	// patience is how long the link may take to open.
	patience time.Duration
	// credentials are the dialer's, or those for plain text after a fallback.
	credentials credentials.TransportCredentials
	// late is true if the link did not open in time.
	late bool
	// lasted is how long the link was open.
	lasted time.Duration
	// attempt records how far connecting has come.
	attempt attempt
	// trouble says why the link ended.
	trouble Trouble
	silence silence
}

func (l *link) run() {
	err := l.talk()
	l.silence.timer.Stop()
	if errors.Is(err, context.Canceled) || status.Code(err) == codes.Canceled {
		err = nil // this side has ended the link
	}
	l.trouble = l.explain(err)
	l.out.abort()
	switch {
	case l.trouble.Why == "":
	case isRefusal(err):
		l.dialer.report("a node does not let this one in", string(l.to), l.trouble.Why)
	case l.lasted == 0:
		l.dialer.report("a node cannot be reached", string(l.to), l.trouble.Why)
	}
	l.dialer.removeEndedLink(l)
}

// talk carries messages until the link breaks or the outbox is aborted, and returns the reason.
func (l *link) talk() error {
	defer l.cancel()
	go l.watch()
	late := time.AfterFunc(l.patience, l.cancel)
	conn, s, err := l.open()
	_, cause := l.attempt.state()
	answersInPlainText := errors.As(cause, new(tls.RecordHeaderError))
	if l.dialer.fallsBack && answersInPlainText {
		// Only a node without TLS gets plain text. A bad certificate must fail now, not when TLS is required.
		l.credentials = insecure.NewCredentials()
		conn, s, err = l.open()
	}
	if err == nil {
		defer conn.Close()
	}
	if l.late = !late.Stop(); l.late {
		return errLate
	} else if err != nil {
		return err
	}
	began := time.Now()
	l.silence.connection.Store(conn)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if l.out.pump(s.SendMsg) != nil || !l.out.drained() || s.CloseSend() != nil {
			l.cancel() // the link is broken, for whatever reason
		}
	}()
	err = s.receive(l)
	l.lasted = time.Since(began)
	l.out.abort()
	<-sent
	return err
}

// open opens a connection, and the link's stream on it.
func (l *link) open() (*grpc.ClientConn, stream, error) {
	conn, err := l.newConnection(&l.attempt, &l.silence)
	if err != nil {
		return nil, nil, err
	}
	s, err := l.dialer.open(l.ctx, conn)
	if err != nil {
		_ = conn.Close() // fails only if it is closed already
		return nil, nil, err
	}
	return conn, s, nil
}

// newConnection creates a gRPC connection, which is dialed on first use. The connection records the
// results of its dial and handshake in a. It tells s whenever data arrives, so that s can detect a
// silent peer.
func (l *link) newConnection(a *attempt, s *silence) (*grpc.ClientConn, error) {
	d := l.dialer
	return grpc.NewClient(verbatim{}.target(l.to), append(slices.Clip(d.options),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := d.connect(ctx, address)
			a.noteConnectResult(err)
			if err != nil {
				return nil, err
			}
			giveUpAfter(conn, aliveTimeout)
			if d.resend > 0 {
				resendAfter(conn, d.resend)
			}
			return &bufferedConn{Conn: watchedConn{conn, s}}, nil
		}),
		grpc.WithTransportCredentials(handshakeRecorder{l.credentials, a}))...)
}

// watch retires the link when it is idle. It also cancels the link's stream once the outbox has
// ended. If the outbox has sent everything, watch first waits up to idleTime for the answers.
func (l *link) watch() {
	tick := time.NewTicker(idleTime)
	defer tick.Stop()
	for {
		select {
		case <-l.out.done:
			if l.out.drained() {
				select { // all requests are sent: give their answers time to arrive
				case <-l.ctx.Done():
				case <-time.After(idleTime):
				}
			}
			l.cancel()
			return
		case <-tick.C:
			l.dialer.retireIdle(l)
		}
	}
}
