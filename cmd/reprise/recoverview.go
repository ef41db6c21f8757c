package main

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/recovery"
)

// recoveryView sums up a recovery. Scripts rely on its JSON form.
type recoveryView struct {
	Former  string `json:"former_cluster_id"`
	Cluster string `json:"cluster_id"`
	// Recovered is false after a dry run, and if no recovery is needed.
	Recovered  bool                `json:"recovered"`
	Partitions []keptPartitionView `json:"partitions"`
}

type keptPartitionView struct {
	Name     string     `json:"name"`
	Node     api.NodeID `json:"node"`
	Survives bool       `json:"survives"`
	// Lost are the gaps that damage leaves in Kept.
	Kept       offsetRangeView   `json:"kept"`
	Lost       []offsetRangeView `json:"lost,omitempty"`
	MayLackEnd bool              `json:"may_lack_end"`
}

// offsetRangeView has the offsets from Start up to, but not including, End.
type offsetRangeView struct {
	Start api.Offset `json:"start"`
	End   api.Offset `json:"end"`
}

func newRecoveryView(plan *recovery.Plan, recovered bool) recoveryView {
	out := recoveryView{Former: plan.Former, Cluster: plan.Cluster, Recovered: recovered, Partitions: []keptPartitionView{}}
	for _, p := range plan.Partitions {
		view := keptPartitionView{Name: p.Name, Node: p.Node, MayLackEnd: p.MayLackEnd()}
		if l := p.Log; l != nil {
			view.Survives, view.Kept = true, offsetRangeView{l.Start, l.End}
		}
		for _, g := range p.Lost {
			view.Lost = append(view.Lost, offsetRangeView{g.From, g.To})
		}
		out.Partitions = append(out.Partitions, view)
	}
	return out
}
