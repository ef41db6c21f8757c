package bootstrap

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file decides whether a node with an empty disk founds a cluster. Silence is never a reason, because the silent
// node may be the last one that has its volume.

// ErrClusterExists: the disk is empty, and the node was told only to found a cluster, but it belongs to one that
// exists. Mount the node's volume, and start the node again.
var ErrClusterExists = errors.New("the data folder is empty, and --init would create a second cluster")

// searchTime is how long a node listens before it founds a cluster. The members of a cluster that counts on the
// node's address connect to it more often than that.
const searchTime = 3 * env.Second

// A search holds what a node without an identity has heard of others.
type search struct {
	since env.Time
	// addresses are asked in turn: those in Config.Join and, if the node may found a cluster, its former peers.
	addresses []env.Endpoint
	// member is the address of a node that has turned out to know of a cluster, or "". This node then never founds
	// one, however long it has to wait to join.
	member env.Endpoint
	// agreed holds the addresses whose latest answer is that the node there knows no cluster, and leaves the founding
	// to this one. Of those that may found a cluster, the node with the lowest address does.
	agreed map[env.Endpoint]bool
	// own holds the addresses that lead to this node. Others may spell its address in another way.
	own map[env.Endpoint]bool
	// mute holds the addresses that accept connections but give no answer, for example because the handshake fails.
	mute map[env.Endpoint]bool
}

func newSearch(cfg *Config, now env.Time) search {
	addresses := slices.Clone(cfg.Join)
	for _, peer := range cfg.Former.Peers {
		if cfg.Init && !slices.Contains(addresses, peer) {
			addresses = append(addresses, peer)
		}
	}
	return search{
		since:     now,
		addresses: addresses,
		agreed:    make(map[env.Endpoint]bool),
		own:       map[env.Endpoint]bool{cfg.Address: true},
		mute:      make(map[env.Endpoint]bool),
	}
}

// mayFound reports whether this node may found the cluster now.
func (s *start) mayFound() bool {
	listened := !s.cfg.Listen || s.Clock.Now()-s.search.since >= searchTime
	return s.cfg.Init && listened && s.search.member == "" && len(s.search.awaited()) == 0
}

// awaited returns the addresses that have yet to agree to a new cluster.
func (s *search) awaited() []env.Endpoint {
	return slices.DeleteFunc(slices.Clone(s.addresses), func(at env.Endpoint) bool { return s.own[at] || s.agreed[at] })
}

// noteRefusal notes the answer of a node that did not let this one join.
func (s *start) noteRefusal(from env.Endpoint, e *api.Error) {
	s.search.agreed[from] = false
	switch {
	case isUnanswered(e), e.GetCode() == api.Code_SHUTTING_DOWN:
	case s.isOwnRefusal(e):
		s.search.own[from] = true
	case e.GetCode() == api.Code_NOT_READY:
		// A node that may found a cluster names its own address.
		rival := env.Endpoint(e.GetLeaderAddress())
		s.search.agreed[from] = rival == "" || rival > s.cfg.Address
	default:
		s.noteCluster(from)
	}
}

// noteCluster notes that the node at an address knows of a cluster.
func (s *start) noteCluster(at env.Endpoint) {
	s.search.member = cmp.Or(s.search.member, at)
	s.Knows(SomeCluster)
}

func clusterExists(member env.Endpoint) error {
	return fmt.Errorf("%w: this node was a member of one, and %s still is. Is the volume mounted? Mount it, and start again. "+
		"If its data is lost, start with --join %[2]s --empty-folder replace", ErrClusterExists, member)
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
	// From here on, no other node may take this one's answer as leave to found a cluster.
	s.Knows(SomeCluster)
	s.create(IdentityFile, who, func() {
		s.Files.Remove(tokenFile) // exists if the node first tried to join a cluster
		s.Belongs(who, false)
		s.done()
	})
}
