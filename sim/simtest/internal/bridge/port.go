package bridge

import (
	"net"
	"sync"
)

// port is the loopback port of one node. It refuses connections while the node is down, as a broker's own port does.
// Some clients look for a new coordinator only after a refusal, and retry a connection that was merely closed.
type port struct {
	address *net.TCPAddr
	// keeper has both ends of a connection to the port. While that exists, the system gives the port's number
	// to no other socket, although nothing listens.
	keeper [2]net.Conn

	mu sync.Mutex
	// changed is signaled whenever one of the following fields changes.
	changed sync.Cond
	// listener is nil while the port refuses connections.
	listener *net.TCPListener
	closed   bool
	// ending: the present session is over, and only its backlog is left.
	ending bool
	// last is the address of the connection that marks the end of that backlog, or "" if there is no backlog.
	last string
}

func openPort() (*port, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(loopback)})
	if err != nil {
		return nil, err
	}
	p := &port{address: l.Addr().(*net.TCPAddr), listener: l}
	p.changed.L = &p.mu
	p.keeper[0], err = net.Dial("tcp4", p.address.String())
	if err == nil {
		p.keeper[1], err = l.Accept()
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// setListening makes the port accept or refuse new connections.
func (p *port) setListening(listening bool) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !listening:
		p.stopListening()
	case p.listener == nil && !p.closed:
		p.listener, err = net.ListenTCP("tcp4", p.address)
		p.changed.Broadcast()
	}
	return err
}

// stopListening needs the mutex.
func (p *port) stopListening() {
	if p.listener != nil {
		p.listener.Close()
		p.listener = nil
		p.last = "" // the backlog has gone with the listener
	}
}

func (p *port) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.stopListening()
	p.changed.Broadcast()
	for _, c := range p.keeper {
		if c != nil {
			c.Close()
		}
	}
}

// beginSession undoes endSession.
func (p *port) beginSession() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ending = false
	p.last = ""
}

// endSession marks the end of the listen backlog by connecting to the port itself. accept returns every connection
// before that marker, so the process's last connections are neither lost nor left to the next session. A port that
// refuses connections has no backlog, and needs no marker.
func (p *port) endSession() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ending = true
	p.changed.Broadcast()
	if p.listener == nil {
		return nil
	}
	marker, err := net.Dial("tcp4", p.address.String())
	if err != nil {
		p.stopListening()
		return err
	}
	p.last = marker.LocalAddr().String()
	marker.Close()
	return nil
}

// accept returns the session's next connection, or nil at the end of the session.
func (p *port) accept() (net.Conn, error) {
	for {
		l := p.awaitListener()
		if l == nil {
			return nil, nil
		}
		socket, err := l.Accept()

		p.mu.Lock()
		stopped := p.listener != l
		isMarker := err == nil && socket.RemoteAddr().String() == p.last
		p.mu.Unlock()
		switch {
		case isMarker:
			socket.Close()
			return nil, nil
		case err == nil || !stopped:
			return socket, err
		}
	}
}

// awaitListener returns nil if no further connection of the session can come.
func (p *port) awaitListener() *net.TCPListener {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.listener == nil && !p.ending && !p.closed {
		p.changed.Wait()
	}
	if p.ending && p.last == "" {
		return nil
	}
	return p.listener
}
