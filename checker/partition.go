package checker

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// partition is the state of one partition while it is judged.
type partition struct {
	key       Key
	origins   map[histories.Value]origin
	findings  *findings
	retention bool
	// compaction is nil unless the topic may be compacted.
	compaction *compaction
	// sparse: the offsets may have gaps.
	sparse bool
	// mayLag: the history allows StaleRead.
	mayLag bool
	// grouped and transactional: a consumer group reads the partition; a transaction writes to it.
	grouped, transactional bool
	// openTransactions: the final read does not wait for transactions to end.
	openTransactions bool
	// jepsen is nil unless the history is Jepsen's.
	jepsen *histories.Note
	// deleted: the topic may have been deleted during the run, so the history need not end with a
	// read of the whole log.
	deleted bool
	// log is the partition's actual log at the end of a simulation, or nil if the history does not
	// come from a simulation.
	log    *Log
	report PartitionReport
	// occasions has those that the partition alone shows.
	occasions occasions
	// stuckAt is the stable offset of a Stuck anomaly, or nil.
	stuckAt *api.Offset

	// The operations on this partition, each list in order of invocation.
	sends   []send
	fetches []*histories.Operation
	lists   []*histories.Operation
	deletes []*histories.Operation
	// acquires has those that succeeded.
	acquires []*histories.Operation
	// shares gives way to shareReports when it is judged.
	shares       map[string]*share
	shareReports []ShareReport
	// asked[i] is the highest log start that one of the first i+1 deletes asked for.
	asked []api.Offset
	// disputed lists the offsets at which the end of the log appeared to move backwards, which
	// violates linearizability.
	disputed []api.Offset
	// values is the number of values sent to the partition, an upper bound on the log's length.
	values int
	// readWholeAt is the event at which a final read from offset 0 asked for the end, or 0.
	readWholeAt histories.Index

	contents
	gaps
}

// A send is one produce to the partition.
type send struct {
	*histories.Operation
	// txn is nil outside a transaction.
	txn *transaction
	// base is the offset of the first value, or histories.NoOffset if it is unknown.
	base api.Offset
	// first is the index of this produce's first value among all values sent to the partition.
	first int
	// count caches the number of values in this produce.
	count int32
	// disputed: clients disagree about the offsets of this batch's values, so the linearizability
	// check leaves the batch out.
	disputed bool
	// Only in Jepsen's histories: a poll returned the value; a poll that ended :ok did.
	polled, delivered bool
}

func (s *send) size() int { return int(s.count) }

// end returns the offset after the last value. The base must be known.
func (s *send) end() api.Offset { return s.base + api.Offset(s.size()) }

// take adds an operation to the lists of its partition.
func (p *partition) take(o *histories.Operation, txn *transaction) error {
	switch o.Call.Op {
	case histories.Fetch:
		p.fetches = append(p.fetches, o)
	case histories.ListOffsets:
		p.lists = append(p.lists, o)
	case histories.DeleteRecords:
		p.deletes = append(p.deletes, o)
	case histories.Produce:
		for i, v := range o.Call.Values {
			if _, ok := p.origins[v]; ok {
				return fmt.Errorf("value %d is sent twice, the second time by %s", v, describe(o))
			}
			p.origins[v] = origin{p, int32(len(p.sends)), int32(i)}
		}
		p.sends = append(p.sends, send{Operation: o, txn: txn, base: histories.NoOffset, first: p.values, count: int32(len(o.Call.Values))})
		p.values += len(o.Call.Values)
		if txn != nil {
			p.sparse, p.transactional = true, true
		}
	}
	return nil
}

// judge runs all checks of a partition.
func (p *partition) judge() {
	p.readContents()
	p.placeSends()
	p.places = nil // the sends have their offsets now
	if c := (compactionCheck{p, p.compaction}); p.compaction != nil {
		c.findStays()
		c.checkJumps()
	}
	if p.sparse {
		p.findGaps()
		p.checkIsolation()
		reads := slices.Concat(p.fetches, p.lists)
		stableCheck{p}.checkStale(reads)
		stableCheck{p}.checkStuck(reads)
	}
	pollCheck{p}.checkPolls()
	pollCheck{p}.checkSends()
	finalCheck{p}.checkFinalRead()
	timeCheck{p}.checkTimes()
	p.judgeOrder(p.readBounds())
	p.judgeLogStart()
	p.judgeShares()
}

// add reports an anomaly of this partition.
func (p *partition) add(a Anomaly) { p.findings.add(p.key, a) }
