package oracle_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// flip damages the first frame of a group's oldest segment on a host, and returns the file.
func (l *lab) flip(host env.Endpoint, id api.GroupID) string {
	for _, name := range l.Disk(host).Names() {
		if strings.HasPrefix(name, oracle.FolderOf(id)) && l.Disk(host).Flip(name, 5, 0) {
			return name
		}
	}
	l.t.Fatal("no file was damaged")
	return ""
}

// refuseWrites lets a host apply batches that its full disk keeps out of the segment.
func (l *lab) refuseWrites(host env.Endpoint, batches int) {
	l.Disk(host).LimitFree(0)
	l.Disk(host).HideLimit()
	l.send(batches)
	l.Disk(host).LimitFree(-1)
}

// A leader has applied an entry that the oracle has seen in no segment.
func TestUnseenEntries(t *testing.T) {
	leader := func(l *lab) env.Endpoint { name, _, _ := l.oracle.Leader(l.group()); return name }
	for name, nearest := range map[string]func(*lab){
		"other hosts": func(l *lab) {
			for _, name := range names {
				if name != leader(l) {
					l.flip(name, l.group())
				}
			}
		},
		"former processes": func(l *lab) {
			for _, name := range names {
				l.refuseWrites(name, 20)
				l.restart(name, env.Second)
				l.run(3 * env.Second)
				l.produce(1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.UnseenEntries, oracle.LogMismatch, func(beyond bool) excusetest.Judged {
				l := newLab(t, 1)
				if l.produce(40); beyond {
					nearest(l)
				} else {
					l.refuseWrites(leader(l), 1)
				}
				l.want("")
				l.hidden, l.sent = oracle.FolderOf(l.group()), func(_, _ env.Endpoint, _ *api.Message, _ func(*api.Message)) {}
				l.send(1)
				l.compareNode(leader(l))
				return l.oracle
			})
		})
	}
}

// A host restarts with the entry that follows the oracle's log. Only a fault of its own disk explains that.
func TestUnseenEntryAtARestart(t *testing.T) {
	excusetest.Bound(t, excuse.UnseenEntries, oracle.LogMismatch, func(beyond bool) excusetest.Judged {
		l, restarted, flawed := newLab(t, 1), names[0], names[0]
		if l.produce(3); beyond {
			flawed = names[1]
		}
		l.hidden, l.sent = oracle.FolderOf(l.group()), func(_, _ env.Endpoint, _ *api.Message, _ func(*api.Message)) {}
		l.produce(1)
		l.Disk(flawed).LimitFree(0)
		l.Disk(flawed).HideLimit()
		l.produce(1)
		l.want("")
		l.Hosts[restarted].Kill()
		l.oracle.Restarting(restarted)
		return l.oracle
	})
}

// A segment lacks its first frame, after a fault has damaged a file.
func TestFaultyFile(t *testing.T) {
	for name, nearest := range map[string]func(d *disk.Disk, damaged string) string{
		"its neighbour": func(d *disk.Disk, damaged string) string {
			return d.Names()[slices.Index(d.Names(), damaged)+1]
		},
		"after the recovery": func(d *disk.Disk, damaged string) string {
			d.ForgetRepaired()
			return damaged
		},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.FaultyFile, oracle.LogMismatch, func(beyond bool) excusetest.Judged {
				l := newLab(t, 1)
				l.produce(40)
				d, file := l.Disk(names[1]), l.flip(names[1], l.group())
				d.ForgetRepaired() // has no effect yet
				l.restart(names[1], 0)
				if l.run(10 * env.Second); !d.Undamaged(file) {
					t.Fatalf("%s is not repaired", file)
				}
				if l.Hosts[names[1]].Kill(); beyond {
					file = nearest(d, file)
				}
				entry := encode(l.group(), &segment.Frame{Kind: segment.KindEntry, Index: 2, Term: 2})
				handle := d.Open(func(func(env.Process)) {})
				l.hidden = file // or the truncation itself would be the violation
				handle.Truncate(file, 0)
				l.hidden = ""
				handle.Append(file, entry)
				return l.oracle
			})
		})
	}
}

// A checkpoint is made while a segment of a damaged log is copied again.
func TestCheckpointDuringACopy(t *testing.T) {
	for _, nearest := range []string{"not the oldest segment", "no damage"} {
		t.Run(nearest, func(t *testing.T) {
			excusetest.Bound(t, excuse.FaultyFile, oracle.MarkNotDurable, func(beyond bool) excusetest.Judged {
				l := newLab(t, 1)
				l.produce(40)
				// The oracle sees the next checkpoints only at the end.
				shown := len(l.journal[names[1]])
				l.durable = func(env.Endpoint, disk.Operation, func(disk.Operation)) {}
				l.hidden, l.sent = oracle.FolderOf(l.group()), func(_, _ env.Endpoint, _ *api.Message, _ func(*api.Message)) {}
				l.produce(20)
				l.Hosts[names[1]].Kill()
				d := l.Disk(names[1])
				files := slices.DeleteFunc(d.Names(), func(name string) bool { return !strings.HasPrefix(name, oracle.FolderOf(l.group())) })
				copied := files[0]
				if beyond && nearest == "not the oldest segment" {
					copied = files[1]
				}
				data := d.Contents(copied)
				if !beyond || nearest != "no damage" {
					d.Flip(files[2], 5, 0)
				}
				d.Unlink(copied)
				handle := d.Open(func(func(env.Process)) {})
				handle.Create(copied, 0)
				handle.Append(copied, data)
				for _, op := range l.journal[names[1]][shown:] {
					l.oracle.Durable(names[1], op)
				}
				return l.oracle
			})
		})
	}
}
