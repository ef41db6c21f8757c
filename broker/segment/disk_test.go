package segment

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// testGroup is the raft group whose log the tests write.
const testGroup api.GroupID = 3

// logOn returns the folder and the raft group of the log on a disk.
func logOn(d *disktest.Disk) Log { return Log{Files: d.Files, Folder: folder, Group: testGroup} }

// failLoads makes the nth load from now on fail, and all later ones.
func failLoads(d *disktest.Disk, n int) {
	d.OnLoaded = func(data []byte) ([]byte, error) {
		if n--; n > 0 {
			return data, nil
		}
		return nil, env.ErrIO
	}
}

// Tail is a Replayer that keeps the last state snapshot and the entries after it.
type Tail struct {
	State  State
	Frames []Frame
}

// RestoreState implements Replayer.
func (t *Tail) RestoreState(st State) error {
	t.State, t.Frames = st, nil
	return nil
}

// ApplyFrame implements Replayer.
func (t *Tail) ApplyFrame(fr Frame) error {
	t.Frames = append(t.Frames, fr)
	return nil
}
