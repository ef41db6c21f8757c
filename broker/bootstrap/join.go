package bootstrap

import (
	"encoding/hex"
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
	// joinTold is the number of failed attempts to join between two warnings in the log.
	joinTold = 20
	// searchTime is how long a node looks for an existing cluster before it founds one. It applies
	// when both Config.Init and Config.Join are set.
	searchTime = 10 * env.Second
)

// A search holds the replies of the nodes in Config.Join. A node that also has Config.Init set uses
// them to decide whether to found a cluster.
type search struct {
	since env.Time
	// exists is set once a node in Config.Join turns out to belong to a cluster. This node then
	// never founds one, however long it has to wait to join.
	exists bool
	// before holds the nodes that also want to found a cluster, and have a lower address than this
	// node. The node with the lowest address founds it, and the others join.
	before map[env.Endpoint]bool
	// mute holds the addresses that accept connections but give no answer, for example because the
	// handshake fails. The node there may have a cluster, so this node founds none.
	mute map[env.Endpoint]bool
	// empty holds the nodes whose latest answer is that they have no cluster.
	empty map[env.Endpoint]bool
	// own holds the addresses that lead to this node. Config.Join may spell its address in another way.
	own map[env.Endpoint]bool
}

// identify gives a new node its identity, by founding a cluster or by joining one.
func (s *start) identify() {
	s.Knows(NoCluster)
	switch {
	case !s.cfg.Init || len(s.cfg.Join) > 0:
		s.search = search{
			since:  s.Clock.Now(),
			before: make(map[env.Endpoint]bool),
			mute:   make(map[env.Endpoint]bool),
			empty:  make(map[env.Endpoint]bool),
			own:    map[env.Endpoint]bool{s.cfg.Address: true},
		}
		s.findToken()
	case s.cfg.FoundWithMajority:
		s.Fail(errNobodyToAsk)
	default:
		s.foundCluster()
	}
}

// foundCluster founds a cluster with this node.
func (s *start) foundCluster() {
	cluster := make([]byte, 16)
	s.draw(cluster)
	token := s.newToken()
	who := Identity{
		Cluster: hex.EncodeToString(cluster), Node: 1, Replica: 1, Token: token,
		Founded: string(s.cfg.Address), SegmentBytes: s.cfg.SegmentBytes,
	}
	// meta.Found is called only to validate the settings, because they cannot be changed once the
	// identity file is written.
	if _, e := meta.Found(s.cfg.Level, who.Cluster, who.Founded, who.Token, who.SegmentBytes); e != nil {
		s.Fail(fmt.Errorf("found a cluster: %w", e))
		return
	}
	s.create(IdentityFile, who, func() {
		s.Files.Remove(tokenFile) // exists if the node first tried to join a cluster
		s.Belongs(who, false)
		s.done()
	})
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

// join asks one node after the other for an identity, until one answers. Only the leader of the
// meta group can give an identity. The other nodes name the leader.
func (s *start) join(attempt int) {
	if s.cfg.Init && attempt >= len(s.cfg.Join) && s.nobodyElse() && !s.lacksWitnesses() {
		s.Trace(trace.Event{Level: trace.Info, Name: "no other node has a cluster, so this one founds it"})
		s.foundCluster()
		return
	}
	to := s.cfg.Join[attempt%len(s.cfg.Join)]
	again := func(e *api.Error) {
		mute := isUnanswered(e) && s.Accepts(to)
		if attempt%joinTold == 2 || mute && !s.search.mute[to] { // from the third attempt: peers may be starting, too
			s.warn(to, e, mute)
		}
		s.search.noteRefusal(to, e, mute, s.cfg.Address)
		if s.search.exists {
			s.Knows(SomeCluster)
		}
		s.After(JoinPause, func() { s.join(attempt + 1) })
	}
	ask := func(cluster string) { s.askToJoin(to, cluster, again) }
	s.proveAddress(to, again, func() {
		if s.cfg.RefuseTakenAddress {
			s.checkAddress(to, again, ask)
			return
		}
		ask("")
	})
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

// warn logs why the node could not join through an address.
func (s *start) warn(to env.Endpoint, e *api.Error, mute bool) {
	detail := fmt.Sprintf("through %s: %v", to, e)
	if mute {
		detail += fmt.Sprintf("; something accepts connections there, so this node founds no cluster beside it. "+
			"Either a handshake fails, and another line says why, or its answers go elsewhere: does the advertised address %s lead to this node?", s.cfg.Address)
	}
	if s.cfg.Init && !s.search.exists && s.lacksWitnesses() {
		detail += "; with --empty-folder replace or refuse, this node founds a cluster only when most nodes in --join are running"
	}
	s.Trace(trace.Event{Level: trace.Warn, Name: "the node waits to join", Detail: detail})
}

// nobodyElse reports whether this node may found the cluster: searchTime has passed, and no other
// node may have a cluster or be about to found one.
func (s *start) nobodyElse() bool {
	return s.Clock.Now()-s.search.since >= searchTime && !s.search.exists && len(s.search.before)+len(s.search.mute) == 0
}

// lacksWitnesses reports whether too few nodes have said that they have no cluster. The silent ones may be the
// majority of a cluster in which this node has lost its disk.
func (s *start) lacksWitnesses() bool {
	nodes, empty := 1, 1
	for _, at := range slices.Compact(slices.Sorted(slices.Values(s.cfg.Join))) {
		if s.search.own[at] {
			continue
		}
		nodes++
		if s.search.empty[at] {
			empty++
		}
	}
	return s.cfg.FoundWithMajority && empty <= nodes/2
}

// noteRefusal notes the answer of a node that did not let this one join. mine is this node's
// address.
func (s *search) noteRefusal(from env.Endpoint, e *api.Error, mute bool, mine env.Endpoint) {
	delete(s.before, from)
	delete(s.mute, from)
	delete(s.empty, from)
	switch {
	case mute:
		s.mute[from] = true
	case isUnanswered(e):
	case e.GetCode() == api.Code_NOT_READY:
		s.empty[from] = true
		// A node that may found a cluster names its own address.
		switch founder := env.Endpoint(e.GetLeaderAddress()); {
		case founder == mine:
			s.own[from] = true
		case founder != "" && founder < mine:
			s.before[from] = true
		}
	default:
		s.exists = true
	}
}

// askToJoin asks one node for an identity in the given cluster, or in any cluster if the id is "".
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
			s.search.exists = true
			s.Knows(SomeCluster)
			s.askToJoin(env.Endpoint(e.GetLeaderAddress()), response.GetClusterId(), again)
		case e.GetCode().Retriable(), cluster != "" && e.GetCode() == api.Code_WRONG_CLUSTER:
			again(e)
		default:
			s.Fail(fmt.Errorf("join through %s: %w", to, e))
		}
	})
}
