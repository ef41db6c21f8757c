package recording

import (
	"fmt"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Reconfigures occurs in Part.Text if one of the entries changes the voters or learners.
const Reconfigures = "configuration change"

var changeWords = map[raftpb.ConfChangeType]string{
	raftpb.ConfChangeAddNode:        "becomes a voter",
	raftpb.ConfChangeAddLearnerNode: "becomes a learner",
	raftpb.ConfChangeRemoveNode:     "is removed",
}

// confChange says in parentheses how an entry changes the voters or learners. It returns "" for
// other entries.
func confChange(e *raftpb.Entry) string {
	var change interface {
		proto.Message
		raftpb.ConfChangeI
	}
	switch e.GetType() {
	case raftpb.EntryConfChange:
		change = &raftpb.ConfChange{}
	case raftpb.EntryConfChangeV2:
		change = &raftpb.ConfChangeV2{}
	}
	if change == nil || proto.Unmarshal(e.GetData(), change) != nil {
		return ""
	}
	var steps []string
	for _, c := range change.AsV2().GetChanges() {
		steps = append(steps, fmt.Sprintf("replica %d %s", c.GetNodeId(), changeWords[c.GetType()]))
	}
	if len(steps) == 0 {
		steps = []string{"only the new voters count from here on"}
	}
	return fmt.Sprintf(" (%s: %s)", Reconfigures, strings.Join(steps, ", "))
}

// reportKind is the kind of meta's command for a ReplicaChanged request. Package meta does not
// export it, so it is read from an encoded request.
var reportKind = func() byte {
	sample := api.NewRequest(&api.ReplicaChangedRequest{Group: 1, Index: 1, Voters: []uint64{1}})
	data, _ := meta.Encode(1, meta.Tag{}, 0, sample) // cannot fail: the sample is valid
	head, _ := command.Read(codec.NewReader(data))
	return head.Kind
}()

// confReport describes an entry of meta in which a raft group reports its voters and learners. The
// text is in parentheses. It is "" for other entries.
func confReport(e *raftpb.Entry) string {
	in := codec.NewReader(e.GetData())
	if head, ok := command.Read(in); !ok || head.Kind != reportKind || e.GetType() != raftpb.EntryNormal {
		return ""
	}
	list := func() (ids []uint64) {
		for range min(in.Uvarint(), uint64(len(e.GetData()))) {
			ids = append(ids, in.Uvarint())
		}
		return ids
	}
	return fmt.Sprintf(" (group %d reports: as of entry %d, replicas %v are voters and %v learners)", in.Uvarint(), in.Uvarint(), list(), list())
}
