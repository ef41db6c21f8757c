package oracle_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/world"
)

// remover is the host on which these tests remove things.
const remover env.Endpoint = "n1:1"

// tamperer is a process that stands in for a faulty node.
type tamperer struct {
	*files.Files
	journal *journal.Journal
}

func (*tamperer) Wake()                              {}
func (*tamperer) Receive(env.Endpoint, *api.Message) {}
func (*tamperer) Lost(env.Endpoint)                  {}

func (p *tamperer) Flush() {
	if p.journal != nil {
		p.journal.Flush()
	}
}

// tamper opens the journal of the stopped remover, and lets a function change it.
func (l *lab) tamper(change func(*tamperer)) {
	l.oracle.Restarting(remover)
	l.Hosts[remover].Start(func(place world.Place) env.Process {
		p := &tamperer{Files: files.New(place.Disk)}
		opts := journal.Options{
			Folder:    "journal/",
			FileBytes: 64 << 10,
			Files:     4,
			HasSpace:  func(int64) bool { return true },
			Salt:      place.Random.Uint64,
			Fail:      func(err error) { l.t.Error(err) },
			Trace:     trace.Discard,
		}
		journal.Open(p.Files, opts, func(j *journal.Journal, err error) {
			if err != nil {
				l.t.Fatal(err)
			}
			p.journal = j
			change(p)
			j.Append(journal.Update{}, func() {})
		})
		return p
	})
	l.run(env.Second)
}

// command sends an operator's command, and lets the cluster carry it out.
func (l *lab) command(send func(*core.Client, func(core.Result))) {
	l.t.Helper()
	accepted := false
	l.client.Do(func(p env.Process) {
		send(p.(*core.Client), func(r core.Result) { accepted = r.Err == nil })
	})
	l.run(10 * env.Second)
	if !accepted {
		l.t.Fatal("the command was not accepted")
	}
}

func moveFromRemover(to api.NodeID) func(*core.Client, func(core.Result)) {
	return func(c *core.Client, done func(core.Result)) { c.MoveReplica("t", 0, 1, to, 0, done) }
}

func trim(c *core.Client, done func(core.Result)) { c.DeleteRecords("t", 0, 60, 0, done) }

// stopRemover fills the partition, stops the remover, and returns its files of the partition.
func (l *lab) stopRemover() []string {
	l.produce(100)
	l.Hosts[remover].Kill()
	return slices.DeleteFunc(l.Disk(remover).Names(), func(name string) bool {
		return !strings.HasPrefix(name, oracle.FolderOf(l.group())) || path.Ext(name) != ".seg"
	})
}

func TestRemovalOfALog(t *testing.T) {
	destroy := func(j *journal.Journal, id api.GroupID) { j.Destroy(id, j.Image(id).Replica, nil) }
	for name, c := range map[string]struct {
		command func(*core.Client, func(core.Result))
		change  func(*journal.Journal, api.GroupID)
		want    oracle.Name
	}{
		"the partition is complete without it": {moveFromRemover(0), destroy, ""},
		"its successor is incomplete":          {moveFromRemover(1), destroy, oracle.RemovedEarly},
		"it is only set aside":                 {moveFromRemover(1), (*journal.Journal).SetAside, ""},
		"it is set aside, and then removed": {moveFromRemover(1), func(j *journal.Journal, id api.GroupID) {
			j.SetAside(id)
			j.Destroy(id, j.Aside(id)[0].Replica, nil)
		}, oracle.RemovedEarly},
		"it is replaced by a shorter log": {trim, func(j *journal.Journal, id api.GroupID) {
			shorter := &journal.Install{Replica: j.Image(id).Replica, Folder: 2, Index: 1, Term: 1}
			j.Append(journal.Update{Group: id, Install: shorter}, nil)
		}, oracle.RemovedEarly},
		"it is the log of meta": {moveFromRemover(0), func(j *journal.Journal, _ api.GroupID) {
			j.Append(journal.Update{Group: api.MetaGroup, Forget: true}, nil)
		}, oracle.RemovedEarly},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 1)
			l.stopRemover()
			l.command(c.command)
			l.want("")
			l.tamper(func(p *tamperer) { c.change(p.journal, l.group()) })
			l.want(c.want)
			if c.want == "" && l.oracle.Leftover(remover) == "" {
				t.Error("the files that are left are no duty")
			}
		})
	}
}

func TestRemovalOfASegment(t *testing.T) {
	for name, change := range map[string]func(*tamperer, []string, api.GroupID){
		"only the other replicas have deleted it": func(p *tamperer, all []string, _ api.GroupID) { p.Remove(all[0]) },
		"a closed one is cut":                     func(p *tamperer, all []string, _ api.GroupID) { p.Truncate(all[0], 2000) },
		"the checkpoint's is cut by a byte": func(p *tamperer, all []string, id api.GroupID) {
			mark := p.journal.Image(id).Checkpoint
			p.Truncate(segmentName(all[0], mark.Segment), mark.Length-1)
		},
		"its log is set aside": func(p *tamperer, all []string, id api.GroupID) {
			p.journal.SetAside(id)
			p.journal.Append(journal.Update{}, func() { p.Remove(all[0]) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 1)
			all := l.stopRemover()
			l.command(trim)
			l.want("")
			l.tamper(func(p *tamperer) { change(p, all, l.group()) })
			l.want(oracle.RemovedEarly)
		})
	}

	t.Run("the log's own entries have deleted it", func(t *testing.T) {
		l := newLab(t, 1)
		all := l.stopRemover()
		l.oracle.Restarting(remover)
		l.boot(remover)
		l.command(trim)
		if slices.Contains(l.Disk(remover).Names(), all[0]) {
			t.Error("the segment is still there: the test shows nothing")
		}
		l.want("")
	})
}

// The files go before the journal has synced that the replica is gone.
func TestRemovalBeforeTheSync(t *testing.T) {
	l := newLab(t, 1)
	all := l.stopRemover()
	l.command(moveFromRemover(0))
	l.tamper(func(p *tamperer) {
		p.journal.Destroy(l.group(), p.journal.Image(l.group()).Replica, nil)
		p.journal.Flush()
		p.Remove(all[0])
	})
	l.want(oracle.RemovedEarly)
}

func segmentName(sibling string, index api.Index) string {
	return segment.File{Segment: index}.Name(path.Dir(sibling) + "/")
}
