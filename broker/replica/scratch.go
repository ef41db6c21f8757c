package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/segment"
)

// Scratch is a state machine that has no effect on the node. Its methods are those of Machine.
type Scratch interface {
	Apply(index api.Index, data []byte, sum uint32) (records int32)
	Save() []byte
	Restore(state []byte) error
}

// scratchReplay applies a copied log while it is read, so that no entry waits in memory. It cannot use
// the replica's own machine, because raft may yet refuse the snapshot.
type scratchReplay struct {
	machine   Scratch
	confIndex api.Index
	// err is the machine's first error. It counts only if the copy is installed.
	err error
}

// RestoreState implements segment.Replayer.
func (s *scratchReplay) RestoreState(st segment.State) error {
	s.confIndex = st.Index
	s.err = s.machine.Restore(st.Machine)
	return nil
}

// ApplyFrame implements segment.Replayer.
func (s *scratchReplay) ApplyFrame(frame segment.Frame) error {
	if frame.Type != raftpb.EntryNormal {
		s.confIndex = frame.Index
	} else if s.err == nil {
		s.err = reapply(s.machine, &frame)
	}
	return nil
}

// reapply applies a stored command, which must take as many offsets as it did at first.
func reapply(m Scratch, frame *segment.Frame) error {
	n := m.Apply(frame.Index, frame.Data, frame.Sum())
	if n != frame.Count {
		return fmt.Errorf("entry %d gives %d records, its frame has %d", frame.Index, n, frame.Count)
	}
	return nil
}

// adopt gives the replica the state at the end of a snapshot.
func (r *Replica) adopt(s *scratchReplay, end *raftpb.SnapshotMetadata) error {
	if s.err != nil {
		return s.err
	}
	err := replayer{r}.RestoreState(segment.State{
		Term:      api.Term(end.GetTerm()),
		Conf:      end.GetConfState(),
		ConfIndex: s.confIndex,
		Machine:   s.machine.Save(),
	})
	if err == nil {
		r.replayed()
	}
	return err
}
