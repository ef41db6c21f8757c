package segment

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// State is a raft group's state at the beginning of a segment: the result of all entries before it.
type State struct {
	// Index and Term are those of the last entry before the segment.
	Index api.Index
	Term  api.Term
	// Next is the offset that the next record takes.
	Next api.Offset
	// Conf is the raft configuration as of Index.
	Conf *raftpb.ConfState
	// ConfIndex is the entry that changed Conf last, or 0 if that is unknown. A state frame lacks it.
	ConfIndex api.Index
	// Machine is the state machine's own encoding of its state as of Index.
	Machine []byte
}

// termStart says with which entry of this log a term began.
type termStart struct {
	index api.Index
	term  api.Term
}

// encodeState encodes st as the state frame, the first frame of a segment. The other parameters
// describe the previous segment:
//   - count: the number of its entries
//   - before: the index and term of its state frame
//   - starts: the raft terms that began in it
func encodeState(st *State, count int32, before termStart, starts []termStart) Frame {
	b := codec.AppendUvarint(nil, uint64(len(starts)))
	for _, s := range starts {
		b = codec.AppendUvarint(b, uint64(s.index-before.index))
		b = codec.AppendUvarint(b, uint64(s.term-before.term))
		before = s
	}
	b = appendConf(b, st.Conf)
	b = codec.AppendBytes(b, st.Machine)
	return Frame{Kind: KindState, Index: st.Index, Term: st.Term, Base: st.Next, Count: count, Data: b}
}

// decodeState decodes a segment's first frame. It returns the saved State, which shares memory with
// the frame, and the raft terms that began in the previous segment. The second argument has the
// index and term of the previous segment's first frame. If it is zero, no terms are returned.
func decodeState(fr *Frame, before termStart) (State, []termStart, error) {
	r := codec.NewReader(fr.Data)
	starts, ok := readStarts(r, before)
	conf, sorted := readConf(r)
	st := State{Index: fr.Index, Term: fr.Term, Next: fr.Base, Conf: conf, Machine: r.Bytes()}
	ordered := ok && sorted
	if r.Close() != nil || !ordered {
		return State{}, nil, ErrFrame
	}
	if before.index == 0 {
		return st, nil, nil
	}

	newest := before
	if len(starts) > 0 {
		newest = starts[len(starts)-1]
	}
	if newest.index > fr.Index || newest.term != fr.Term {
		return State{}, nil, ErrFrame
	}
	return st, starts, nil
}

// readStarts decodes a list of raft terms, each with the index of its first entry. It returns false
// unless both terms and indexes increase.
func readStarts(r *codec.Reader, before termStart) ([]termStart, bool) {
	n := r.Count(2)
	starts := make([]termStart, 0, n)
	for range n {
		index := r.Uvarint()
		term := r.Uvarint()
		if !ascends(uint64(before.index), index) || !ascends(uint64(before.term), term) {
			return nil, false
		}
		before = termStart{before.index + api.Index(index), before.term + api.Term(term)}
		starts = append(starts, before)
	}
	return starts, true
}

func appendConf(b []byte, c *raftpb.ConfState) []byte {
	for _, ids := range [][]uint64{c.GetVoters(), c.GetLearners(), c.GetVotersOutgoing(), c.GetLearnersNext()} {
		b = codec.AppendUvarint(b, uint64(len(ids)))
		last := uint64(0)
		// All replicas must write the same bytes, in whichever order they have the ids.
		for _, id := range slices.Sorted(slices.Values(ids)) {
			if id <= last {
				panic(fmt.Sprintf("segment: raft id %d twice or zero in a configuration", id))
			}
			b = codec.AppendUvarint(b, id-last)
			last = id
		}
	}
	return codec.AppendBool(b, c.GetAutoLeave())
}

// readConf reads a configuration. It returns false if the ids do not ascend.
func readConf(r *codec.Reader) (*raftpb.ConfState, bool) {
	c := &raftpb.ConfState{}
	for _, ids := range []*[]uint64{&c.Voters, &c.Learners, &c.VotersOutgoing, &c.LearnersNext} {
		last := uint64(0)
		for range r.Count(1) {
			step := r.Uvarint()
			if !ascends(last, step) {
				return nil, false
			}
			last += step
			*ids = append(*ids, last)
		}
	}
	c.AutoLeave = new(r.Bool())
	return c, true
}

// ascends reports whether adding a decoded difference to last gives a higher number, without an overflow.
func ascends(last, step uint64) bool { return step > 0 && step <= math.MaxUint64-last }
