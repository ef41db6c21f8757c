package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file connects the directory with package detour.

// watchLinks is called at every tick.
func (d *directory) watchLinks() {
	var peers []env.Endpoint
	if d.proven && d.meta.state.Level() >= api.FlowLevel {
		for _, node := range d.addresses() {
			if at := env.Endpoint(node.Address); at != d.cfg.Address {
				peers = append(peers, at)
			}
		}
	}
	slices.Sort(peers)
	d.router.SetPeers(d.identity.Cluster, slices.Compact(peers))
	d.router.Tick()
}

// deadLinks lists this node's links that do not work, including those to nodes that are down.
func (d *directory) deadLinks() (list []*api.DeadLink) {
	nodes, idAt := d.addresses(), make(map[env.Endpoint]uint64)
	for _, node := range nodes {
		idAt[env.Endpoint(node.Address)] = node.NodeId
	}
	for _, node := range nodes {
		if l := d.router.Link(env.Endpoint(node.Address)); l.Dead {
			list = append(list, &api.DeadLink{Node: node.NodeId, Silent: l.Silent, Via: idAt[l.Via]})
		}
	}
	return list
}
