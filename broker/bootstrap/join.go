package bootstrap

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/trace"
)

const (
	// JoinPause is how long a node waits between two attempts to join.
	JoinPause = 500 * env.Millisecond
	// eagerPause replaces JoinPause under Config.Eager.
	eagerPause = 50 * env.Millisecond
	// A node that cannot join warns after firstWarning, because its peers may be starting too, and then every warnEvery.
	firstWarning = env.Second
	warnEvery    = 10 * env.Second
	// turnTime is how long a node with a broker id waits for the next node with a lower id. Above maxTurnID, ids are
	// too unlikely to count up from 1.
	turnTime  = 3 * env.Second
	maxTurnID = 9
)

// identify gives a new node its identity, by founding a cluster or by joining one.
func (s *start) identify() {
	s.Knows(NoCluster)
	s.search = newSearch(&s.cfg, s.Clock.Now())
	s.warnAt = s.Clock.Now() + firstWarning
	if len(s.cfg.Join) == 0 {
		s.join(0) // the node never asks to join, so it needs no token
		return
	}
	s.findToken()
}

func (s *start) draw(bytes []byte) { _, _ = s.World.Random.Read(bytes) }

func (s *start) newToken() []byte {
	token := make([]byte, tokenBytes)
	s.draw(token)
	if s.cfg.BrokerID != nil {
		return meta.WithBrokerID(token, *s.cfg.BrokerID)
	}
	return token
}

// findToken reads the token of an earlier attempt to join, or draws one. The token makes retries
// safe: two requests with the same token get the same identity.
func (s *start) findToken() {
	join := func(token []byte) func() {
		return func() {
			s.token = token
			s.join(0)
		}
	}
	s.Files.Load(tokenFile, 0, maxIdentityBytes, func(data []byte, err error) {
		who, ok := DecodeIdentity(data)
		switch {
		case err == nil && ok:
			s.write(tokenFile, who, join(who.Token))
			return
		case err == nil:
			s.Files.Remove(tokenFile)
		case !errors.Is(err, env.ErrNotExist):
			s.Fail(fmt.Errorf("read %s: %w", tokenFile, err))
			return
		}
		token := s.newToken()
		s.create(tokenFile, Identity{Token: token}, join(token))
	})
}

// join asks one node after the other, until this node has joined a cluster or may found one.
func (s *start) join(attempt int) {
	if caller := s.ExpectedBy(); caller != "" {
		s.noteCluster(caller)
	}
	addresses := s.search.addresses
	switch {
	case s.search.member != "" && len(s.cfg.Join) == 0:
		s.Fail(clusterExists(s.search.member))
	case s.mayFound():
		if len(addresses) > 0 {
			s.Trace(trace.Event{Level: trace.Info, Name: "no other node has a cluster, so this one founds it"})
		}
		s.foundCluster()
	case len(addresses) == 0:
		s.After(JoinPause, func() { s.join(attempt + 1) })
	default:
		s.ask(addresses[attempt%len(addresses)], func() { s.join(attempt + 1) })
	}
}

// ask tries to join through one address. If that fails, it calls next after a pause.
func (s *start) ask(to env.Endpoint, next func()) {
	pause := JoinPause
	if s.cfg.Eager {
		pause = eagerPause
	}
	again := func(e *api.Error) {
		s.noteRefusal(to, e)
		s.warn(to, e)
		s.After(pause, next)
	}
	s.proveAddress(to, again, func() {
		s.askForCluster(to, again, func(m *api.MetadataResponse) {
			// A former peer only keeps the node from founding a cluster. By now its address may be a stranger's.
			if !slices.Contains(s.cfg.Join, to) || s.awaitsTurn(len(m.GetNodes())) {
				s.After(pause, next)
				return
			}
			s.checkMembers(to, m, again, func() { s.askToJoin(to, m.GetClusterId(), again) })
		})
	})
}

// awaitsTurn reports whether nodes with lower broker ids should join first. The cluster numbers its nodes as they
// join, and the log shows those numbers. So both are the same if the broker ids count up from 1.
func (s *start) awaitsTurn(members int) bool {
	if members > s.members {
		s.members = members
		s.grewAt = s.Clock.Now()
	}
	id := s.cfg.BrokerID
	return id != nil && *id <= maxTurnID && members < int(*id)-1 && s.Clock.Now()-s.grewAt < turnTime
}

// proveAddress calls then() once an answer of any node has arrived. Answers go to the address that
// this node advertises. A node that joined with a wrong address would be a member that nobody can
// reach.
func (s *start) proveAddress(to env.Endpoint, again func(*api.Error), then func()) {
	if s.reachable {
		then()
		return
	}
	// Every release refuses a request without a body, and a refusal is an answer.
	s.Call(to, &api.Request{}, func(response *api.Response) {
		if e := response.GetError(); isUnanswered(e) {
			again(e)
			return
		}
		s.reachable = true
		then()
	})
}

// isUnanswered reports whether an error comes from the link, and not from the other node.
func isUnanswered(e *api.Error) bool {
	return e.GetCode() == api.Code_TIMED_OUT || e.GetCode() == api.Code_DISCONNECTED
}

// warn logs why the node could not join through an address, unless it has done so lately.
func (s *start) warn(to env.Endpoint, e *api.Error) {
	mute := isUnanswered(e) && s.Accepts(to)
	isNews := mute && !s.search.mute[to]
	s.search.mute[to] = mute
	if s.search.own[to] && len(s.search.addresses) > 1 || s.search.agreed[to] && s.cfg.Init {
		return // the node waits for another address
	}
	if s.Clock.Now() < s.warnAt && !isNews {
		return
	}
	s.warnAt = s.Clock.Now() + warnEvery

	detail := fmt.Sprintf("through %s: %v", to, e)
	if mute {
		detail += fmt.Sprintf("; something accepts connections there. "+
			"Either a handshake fails, and another line says why, or its answers go elsewhere: does the advertised address %s lead to this node?", s.cfg.Address)
	}
	switch awaited := s.search.awaited(); {
	case s.search.member != "":
		detail += fmt.Sprintf("; %s knows of a cluster", s.search.member)
	case s.cfg.Init && len(awaited) > 0:
		detail += fmt.Sprintf("; this node founds a cluster only when %s have answered that they know none", awaited)
	}
	s.Trace(trace.Event{Level: trace.Warn, Name: "the node waits to join", Detail: detail})
}

// askToJoin asks one node for an identity in the given cluster. Only the leader of the meta group can give one.
//
// The id matters when one node has named another as the leader. That leader may have lost its disk
// and founded a second cluster, which this node must not join.
func (s *start) askToJoin(to env.Endpoint, cluster string, again func(*api.Error)) {
	q := api.NewRequest(&api.JoinRequest{Token: s.token, Address: string(s.cfg.Address), Level: uint64(s.cfg.Level), Rack: s.cfg.Rack})
	q.ClusterId = cluster
	s.Call(to, q, func(response *api.Response) {
		e := response.GetError()
		switch {
		case e == nil:
			j := response.GetJoin()
			who := Identity{
				Cluster: j.GetClusterId(), Node: api.NodeID(j.GetNodeId()),
				Replica: api.ReplicaID(j.GetMetaReplica()), Token: s.token,
			}
			s.create(IdentityFile, who, func() {
				// Remove the token so that it cannot be reused. A later join with it would get this
				// same identity, even if the node had lost the identity's data by then.
				s.Files.Remove(tokenFile)
				s.Belongs(who, true)
				s.done()
			})
		case e.GetCode() == api.Code_NOT_LEADER && e.GetLeaderAddress() != "" && env.Endpoint(e.GetLeaderAddress()) != to:
			s.askToJoin(env.Endpoint(e.GetLeaderAddress()), cluster, again)
		case e.GetCode().Retriable(), e.GetCode() == api.Code_WRONG_CLUSTER:
			again(e)
		default:
			s.Fail(fmt.Errorf("join through %s: %w", to, e))
		}
	})
}
