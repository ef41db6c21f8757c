package recovery

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
)

// tails has the entries of a damaged journal that follow the segments of the kept partitions.
type tails map[api.GroupID][]*raftpb.Entry

func (j *job) salvageJournal(then func()) {
	journal.Salvage(j.Files, j.journalOptions(true), func(found journal.Salvaged, err error) {
		j.salvaged = found
		j.ifOK(then)(err)
	})
}

// rescue passes on the entries of a damaged journal that follow a log's last one, up to the first whose
// data is damaged.
func (j *job) rescue(log segment.Log, last journal.Base, then func([]*raftpb.Entry)) {
	if j.salvaged == nil {
		then(j.tails[log.Group])
		return
	}
	var entries []*raftpb.Entry
	var direct []*journal.Extent
	for _, e := range j.salvaged.After(log.Group, last) {
		if entries = append(entries, e.Entry); e.Extent != nil {
			direct = append(direct, e.Extent)
		}
	}
	inTurn(direct, func(x *journal.Extent, next func()) {
		segment.Extent(*x).Load(log, func(data []byte, err error) {
			if n := x.Index - last.Index - 1; err != nil {
				then(entries[:n])
			} else {
				entries[n].Data = data
				next()
			}
		})
	}, func() { then(entries) })
}

// replayRescued applies the entries of a damaged journal that follow the segments.
func (in *inspector) replayRescued(r *replay, log segment.Log, then func()) {
	last := r.lastEntry()
	in.rescue(log, last, func(entries []*raftpb.Entry) {
		for _, e := range entries {
			r.RescuedAfter = &last
			if err := r.ApplyFrame(frameOf(e)); err != nil {
				in.end(fmt.Errorf("entry %d of group %d: %w", e.GetIndex(), r.Group, err))
				return
			}
		}
		then()
	})
}

// collectTails reads the entries that the plan keeps of a damaged journal. They are stored with the
// surveys, because a repeated run finds the journal replaced.
func (a *applier) collectTails(then func()) {
	if a.tails = (tails{}); a.journal != nil {
		then()
		return
	}
	var logs []*Log
	for _, part := range a.plan.Partitions {
		if part.Node == a.self.ID && !part.shard && part.Log != nil && part.Log.RescuedAfter != nil {
			logs = append(logs, part.Log)
		}
	}
	collect := func(l *Log, next func()) {
		a.rescue(a.logOf(l.Group, l.Replica, l.Folder), *l.RescuedAfter, func(entries []*raftpb.Entry) {
			n := l.Last - l.RescuedAfter.Index
			if n == 0 || n > api.Index(len(entries)) || api.Term(entries[n-1].GetTerm()) != l.LastTerm {
				a.end(ErrStale)
				return
			}
			a.tails[l.Group] = entries[:n]
			next()
		})
	}
	a.salvageJournal(func() {
		inTurn(logs, collect, func() {
			a.salvaged = nil
			then()
		})
	})
}

func (l *Log) lastEntry() journal.Base { return journal.Base{Index: l.Last, Term: l.LastTerm} }

func frameOf(e *raftpb.Entry) segment.Frame {
	return segment.Frame{Type: e.GetType(), Index: api.Index(e.GetIndex()), Term: api.Term(e.GetTerm()), Data: e.GetData()}
}
