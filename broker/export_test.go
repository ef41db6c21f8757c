package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
)

// ProposeAborted proposes a batch and its abort marker, without a coordinator.
func (n *Node) ProposeAborted(data []byte, marker *api.WriteMarkerRequest) {
	g := n.local.groups[api.GroupID(marker.GetGroup())]
	g.proposeBatch(&api.ProduceRequest{Batch: data}, batch.Info{}, partition.Write{Number: marker.GetNumber(), Batch: data}, nil)
	g.partition().writeMarker(marker, nil)
}
