package oracle

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/partition"
)

// describeMismatch names an acknowledged batch and the other batch that an entry holds, and says
// where the acknowledged one really is.
func (g *group) describeMismatch(index api.Index, acknowledged []byte) string {
	f := &g.at(index).frame
	other, _ := partition.Batch(f.Data) // an entry with offsets is a batch
	place := "is nowhere in this log"
	for _, r := range g.records {
		if sameBatch(g.at(r.index).frame.Data, acknowledged) {
			place = fmt.Sprintf("really begins at offset %d", r.base)
		}
	}
	return fmt.Sprintf("entry %d there holds the batch (%s) that begins at offset %d. The acknowledged batch (%s) %s",
		index, batchName(other), f.Base, batchName(acknowledged), place)
}

// batchName lists the fields by which a leader recognizes the retry of a batch.
func batchName(data []byte) string {
	switch b, err := batch.Parse(data); {
	case err != nil:
		return "malformed"
	case b.Producer == 0:
		return fmt.Sprintf("no producer id, record count %d", b.Count)
	default:
		return fmt.Sprintf("producer %d, epoch %d, sequence %d, record count %d", b.Producer, b.Epoch, b.Sequence, b.Count)
	}
}

// clockReadings returns the evidence for a leap of the log's age: the leader's wall clock in the
// last entry, the age before that entry, and the wall clock in the previous command.
func (g *group) clockReadings() string {
	wall := func(index api.Index) (api.Milliseconds, bool) {
		f := &g.at(index).frame
		head, ok := command.Read(codec.NewReader(f.Data))
		return head.Now, ok && f.Type == raftpb.EntryNormal
	}
	now, _ := wall(g.last()) // only a command changes the age
	text := fmt.Sprintf("The leader put this age into the entry when its wall clock read %dms. Before, the age was %d ms", now, g.kept.age)
	for i := g.last() - 1; i > g.first.Index; i-- {
		if before, ok := wall(i); ok {
			return fmt.Sprintf("%s, and the wall clock in the previous command read %dms", text, before)
		}
	}
	return text + ", and the log had no clock reading"
}
