package core

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// networkClient sends requests to nodes and matches the answers. It sends each request once;
// retries are up to the caller.
type networkClient struct {
	config  *Config
	clock   env.Clock
	network env.Network
	timers  *timers.Queue
	cluster *cluster

	// inflight holds the attempts that have no answer yet, by request id.
	inflight    map[uint64]*attempt
	lastRequest uint64
	// overdue has what to call if an attempt that has timed out succeeds after all, by request id.
	overdue map[uint64]func()
	// links holds the links to nodes that have answered, and to nodes for which a request waits.
	links map[env.Endpoint]*link
	// produceRate is the client's quota in the latest metadata, or 0. Writers that have met a quota ask for
	// it again at rateDueAt.
	produceRate int64
	rateDueAt   env.Time
}

// attempt is one sending of a request. It exists until the answer comes or the client gives up.
type attempt struct {
	id uint64
	to env.Endpoint
	// request is kept to check that the answer has the right body.
	request *api.Request
	timeout env.Time
	timer   timers.Timer
	// held: the request is not sent yet, because it waits for its link to open; see link.
	held bool
	// line is where the request waits, or nil. It outlasts a broken link.
	line *line
	// patient: the attempt does not time out while it moves up in line.
	patient bool
	// beforeSend, if set, is called just before the request is sent. It may complete the request,
	// and change the attempt's timeout.
	beforeSend func(*attempt)
	// watch is set for a request to a partition's leader. The client uses it to find a new leader
	// if this one stops answering; see silence.go.
	watch leaderWatch
	// begunAt, retry and answered are for the observer; see EndedAttempt.
	begunAt         env.Time
	retry, answered bool
	// done is called once, with the node's response, or with an error if no response comes. If the
	// caller gives the attempt up, done is not called.
	done func(*api.Response)
}

// link is the client's link to a node. It is open if the node has answered anything since the link
// last broke.
//
// A request that changes something is sent only over an open link. If a node cannot be reached, the
// change has then definitely not happened there, and the client can send it to another node.
//
// To open the link, the client sends a ping: a request without a body. Nodes of every release
// answer it immediately, and it has no effect. Newer nodes put the cluster level into the answer.
type link struct {
	open bool
	// heardAt is the time of the node's last answer.
	heardAt env.Time
	line    line
	// held lists the requests that are waiting for the link to open, in sending order.
	held []*attempt
	// pinging: a ping is in flight.
	pinging bool
}

func (n *networkClient) isOpen(node env.Endpoint) bool {
	return n.links[node] != nil && n.links[node].open
}

// hasHeard reports whether a node has answered anything since some time.
func (n *networkClient) hasHeard(node env.Endpoint, since env.Time) bool {
	return n.isOpen(node) && n.links[node].heardAt >= since
}

// send sends a request immediately, even if the link is not open. It is for requests that change
// nothing, or whose effect does not matter. The request is encoded before send returns.
func (n *networkClient) send(to env.Endpoint, request *api.Request, timeout env.Time, done func(*api.Response)) *attempt {
	a := n.newAttempt(to, request, timeout, done)
	n.transmit(a)
	return a
}

func (n *networkClient) transmit(a *attempt) {
	a.held = false
	if a.beforeSend != nil {
		a.beforeSend(a)
	}
	n.network.Send(a.to, &api.Message{Body: &api.Message_Request{Request: a.request}})
}

// newAttempt gives a request its id, and registers the attempt that waits for the answer.
func (n *networkClient) newAttempt(to env.Endpoint, request *api.Request, timeout env.Time, done func(*api.Response)) *attempt {
	n.assignID(request)
	a := &attempt{id: request.Id, to: to, request: request, begunAt: n.clock.Now(), done: done}
	if l := n.links[to]; l != nil {
		a.line = &l.line
	}
	a.timer.Do = func() {
		if a.held {
			n.end(a, notSent("no link to %s could be made in %d ms%s", to, a.timeout/env.Millisecond, n.linkError(to)))
			return
		}
		if from := a.waitsFrom(); from > a.begunAt && from+timeout > n.clock.Now() {
			n.setTimeout(a, from+timeout-a.begunAt)
			return
		}
		n.end(a, localError(api.Code_TIMED_OUT, "no answer from %s in %d ms", to, a.timeout/env.Millisecond))
	}
	n.inflight[a.id] = a
	n.setTimeout(a, timeout)
	return a
}

// setTimeout sets how long after its beginning an attempt ends without an answer.
func (n *networkClient) setTimeout(a *attempt, timeout env.Time) {
	a.timeout = timeout
	n.timers.Set(&a.timer, a.begunAt+timeout)
}

// sendOneWay sends a request that gets no answer.
func (n *networkClient) sendOneWay(to env.Endpoint, request *api.Request) {
	n.assignID(request)
	n.network.Send(to, &api.Message{Body: &api.Message_Request{Request: request}})
}

// assignID gives a request a new id, and the ids of the cluster and the client.
func (n *networkClient) assignID(request *api.Request) {
	n.lastRequest++
	request.Id, request.ClusterId = n.lastRequest, n.cluster.id
	request.ClientId = n.config.ClientID
}

// handleResponse ends the attempt that a response answers. A response from another node, or to an
// attempt that was given up, is dropped.
func (n *networkClient) handleResponse(from env.Endpoint, response *api.Response) {
	a := n.inflight[response.Id]
	if a == nil || a.to != from {
		a = nil
	} else if response.Error == nil && !hasExpectedBody(a.request, response) {
		response = localError(api.Code_DISCONNECTED, "%s sent an answer to another question", from)
	}
	if response = n.cluster.checkCluster(from, response); response.GetError().GetCode() == api.Code_WRONG_CLUSTER {
		n.failHeld(from, response)
	} else {
		n.cluster.level = max(n.cluster.level, api.Level(response.Level), api.Level(response.GetMetadata().GetLevel()))
		if told := response.GetMetadata(); told != nil {
			n.produceRate = told.ProducerByteRate
		}
		if n.linkOpened(from); response.GetProduce() != nil {
			n.links[from].line.move(response.Id, n.clock.Now())
		}
	}
	if late := n.overdue[response.Id]; late != nil && response.Error == nil {
		late()
	}
	if a != nil {
		a.answered = true
		n.end(a, response)
	}
}

func (n *networkClient) end(a *attempt, response *api.Response) {
	n.drop(a)
	n.config.Observer.ended(a, response, n.clock)
	a.done(response)
}

// drop stops waiting for the answer to an attempt. It does not call the attempt's done callback. If
// the request was already sent, it may still take effect.
func (n *networkClient) drop(a *attempt) {
	delete(n.inflight, a.id)
	n.timers.Stop(&a.timer)
	n.removeHeld(a)
}

// sendChange sends a request that may have side effects. If the node has not yet answered on the
// current connection, sendChange pings it and holds the request back until it does (see link).
func (n *networkClient) sendChange(to env.Endpoint, request *api.Request, timeout env.Time, done func(*api.Response)) *attempt {
	a := n.newAttempt(to, request, timeout, done)
	n.transmitWhenOpen(a)
	return a
}

func (n *networkClient) transmitWhenOpen(a *attempt) {
	l := n.links[a.to]
	if l == nil {
		l = &link{}
		n.links[a.to] = l
	}
	a.line = &l.line
	if l.open {
		n.transmit(a)
		return
	}
	a.held = true
	l.held = append(l.held, a)
	n.sendPing(a.to, l)
}

// sendPing pings a node if attempts wait for the link and no ping is in flight.
func (n *networkClient) sendPing(to env.Endpoint, l *link) {
	if l.pinging || len(l.held) == 0 {
		return
	}
	l.pinging = true
	n.send(to, &api.Request{}, n.config.AttemptTimeout, func(*api.Response) {
		l.pinging = false
		if n.links[to] == l && !l.open {
			n.sendPing(to, l)
		}
	})
}

// linkOpened is called when a node has answered. It sends the attempts that waited for the link to
// that node.
func (n *networkClient) linkOpened(node env.Endpoint) {
	l := n.links[node]
	if l == nil {
		l = &link{}
		n.links[node] = l
	}
	l.open, l.heardAt = true, n.clock.Now()
	held := l.held
	l.held = nil
	for _, a := range held {
		n.transmit(a)
	}
}

// failHeld fails the unsent requests that are waiting for a connection to a node. It is called when
// the node turns out to belong to another cluster.
func (n *networkClient) failHeld(node env.Endpoint, why *api.Response) {
	l := n.links[node]
	if l == nil {
		return
	}
	held := l.held
	l.open, l.held = false, nil
	for _, a := range held {
		if n.inflight[a.id] == a {
			n.end(a, why)
		}
	}
}

// removeHeld is called when an attempt is given up. The attempt then no longer waits for its link.
func (n *networkClient) removeHeld(a *attempt) {
	if l := n.links[a.to]; a.held && l != nil {
		l.held = slices.DeleteFunc(l.held, func(other *attempt) bool { return other == a })
	}
}

// disconnected ends the attempts in flight at a node, because the link to it broke or could not be
// made. Requests that were already sent may have taken effect.
func (n *networkClient) disconnected(node env.Endpoint) {
	open := n.isOpen(node)
	delete(n.links, node)
	delete(n.cluster.foreign, node)
	if n.config.Observer.Lost != nil {
		n.config.Observer.Lost(node)
	}
	for _, id := range slices.Sorted(maps.Keys(n.inflight)) {
		if a := n.inflight[id]; a != nil && a.to == node {
			n.end(a, n.lostResponse(a, open))
		}
	}
}

// lostResponse makes the error response for an attempt whose link broke or could not be made. If
// every address has a permanent problem, such as a bad certificate, the code is
// SASL_AUTHENTICATION_FAILED, which stops the retries.
func (n *networkClient) lostResponse(a *attempt, open bool) *api.Response {
	switch {
	case open:
		return localError(api.Code_DISCONNECTED, "the link to %s broke%s", a.to, n.linkError(a.to))
	case n.isUnreachable():
		return localError(api.Code_SASL_AUTHENTICATION_FAILED, "no link to %s could be made%s", a.to, n.linkError(a.to))
	case a.held:
		return notSent("no link to %s could be made%s", a.to, n.linkError(a.to))
	}
	return localError(api.Code_DISCONNECTED, "no link to %s could be made%s", a.to, n.linkError(a.to))
}

// silentResponse makes the error response for an attempt that is given up before its timeout.
func (n *networkClient) silentResponse(a *attempt) *api.Response {
	if !n.isOpen(a.to) {
		return n.lostResponse(a, false)
	}
	return localError(api.Code_TIMED_OUT, "no answer from %s in %d ms", a.to, (n.clock.Now()-a.begunAt)/env.Millisecond)
}

// isUnreachable reports whether further retries are useless: no node has ever answered, and every
// address has a problem that lasts until the configuration changes, such as a certificate of an
// unknown authority.
func (n *networkClient) isUnreachable() bool {
	return n.config.Trouble != nil && n.cluster.id == "" && !slices.ContainsFunc(n.cluster.endpoints, func(at env.Endpoint) bool {
		_, lasting := n.config.Trouble(at)
		return !lasting
	})
}

// linkError returns the end of an error message: the reason why the last link to a node broke or
// could not be made. If the reason is unknown, the text suggests what to check.
func (n *networkClient) linkError(with env.Endpoint) string {
	if n.config.Trouble != nil {
		if why, _ := n.config.Trouble(with); why != "" {
			return ": " + why
		}
	}
	return "; is a node running there? does it want TLS, and a certificate?"
}
