package recovery

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
)

// replay runs a log through its state machine. Exactly one of meta, shard and records is set.
type replay struct {
	Log
	markers outcomes
	meta    *meta.State
	shard   *consumergroup.State
	records *partition.State
}

// RestoreState implements segment.Replayer.
func (r *replay) RestoreState(st segment.State) (err error) {
	r.Last, r.LastTerm, r.Conf, r.End = st.Index, st.Term, st.Conf, st.Next
	switch {
	case r.Group == api.MetaGroup:
		r.meta = meta.New()
		err = r.meta.Restore(st.Machine)
	case consumergroup.IsState(st.Machine):
		if r.shard == nil {
			r.shard, r.Decisions = consumergroup.New(0, 0), outcomes{}
		}
		err = r.shard.Restore(st.Machine)
	default:
		r.records = partition.New(0, 0)
		err = r.records.Restore(st.Machine)
	}
	if err != nil {
		return err
	}
	return r.checkLevel()
}

// ApplyFrame implements segment.Replayer.
func (r *replay) ApplyFrame(fr segment.Frame) (err error) {
	r.Last, r.LastTerm = fr.Index, fr.Term
	switch {
	case fr.Type != raftpb.EntryNormal:
		r.Conf, err = replica.ConfAfter(r.Conf, fr)
		return err
	case r.meta != nil:
		before := r.meta.LastTopic()
		r.meta.Apply(fr.Data)
		r.UnconfirmedTopics += uint64(r.meta.LastTopic() - before)
	case r.shard != nil:
		r.applyToShard(fr.Data)
	default:
		r.applyToRecords(&fr)
	}
	return r.checkLevel()
}

// confirm notes that all entries so far are committed.
func (r *replay) confirm() { r.Committed, r.UnconfirmedTopics = r.End, 0 }

func (r *replay) checkLevel() error {
	const highest = api.HighestLevel
	if r.meta != nil && r.meta.Level() > highest || r.shard != nil && r.shard.Level() > highest || r.records != nil && r.records.Level() > highest {
		return command.ErrNewer
	}
	return nil
}

func (r *replay) applyToShard(data []byte) {
	out := r.shard.Apply(data)
	if m := out.Marker; m != nil {
		r.markers.add(api.ProducerID(m.GetProducerId()), outcome{m.GetNumber(), m.GetCommit()})
	}
	if out.Decided != nil {
		r.Decisions.addDecision(*out.Decided)
	}
}

func (r *replay) applyToRecords(fr *segment.Frame) {
	out := r.records.ApplySummed(fr.Index, fr.Data, fr.Sum())
	r.End = r.records.End()
	number := partition.TransactionNumber(fr.Data)
	if number == 0 || out.Code != api.Code_OK {
		return
	}
	if data, _ := partition.Batch(fr.Data); batch.IsControl(data) {
		m, _ := batch.ParseMarker(data)
		r.markers.add(m.Producer, outcome{number, m.Commit})
	}
}

// result describes the log after its last entry.
func (r *replay) result(files segment.Salvaged) Log {
	r.First = files.Store.First()
	switch {
	case r.meta != nil:
		r.State = r.meta.Save()
	case r.shard != nil:
		r.State = r.shard.Save()
	default:
		r.describeRecords(files)
	}
	return r.Log
}

func (r *replay) describeRecords(files segment.Salvaged) {
	s := r.records
	r.Start, r.ConfigVersion = s.LogStart(), s.Settings().Version
	_, lacksFile := files.Store.Missing(segment.Keep{Offset: s.CleanPoint(), Index: s.OldestPiece()})
	r.Rebuilt = lacksFile || files.Damaged
	r.Committed = max(r.Committed, r.Start)
	s.Ledger().VisitOpen(func(producer api.ProducerID, epoch api.Epoch, number uint64) {
		r.Open = append(r.Open, openTransaction{producer, epoch, number})
	})
}
