package recovery

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Options are the settings of Inspect and Apply.
type Options struct {
	// Node has the sizes of the journal, and the codecs.
	Node broker.Config
	// Verify makes Inspect read every segment, and not only the end of each log.
	Verify bool
}

// Folder is what Inspect has found in a data folder.
type Folder struct {
	// Survey describes the folder as it was before the recovery.
	Survey *Survey
	Stage  Stage
	// LostIdentity is set if the folder is untouched, and its identity is damaged or missing.
	LostIdentity bool
	// agreed has the surveys of all survivors, unless the folder is untouched.
	agreed []*Survey
}

// Stage says how far the recovery of a folder is.
type Stage int

const (
	// Untouched folders can be served as they are.
	Untouched Stage = iota
	// Interrupted folders cannot be served until Apply has finished.
	Interrupted
	// Finished folders are recovered, and their node has not started since.
	Finished
)

// ErrNoNode: the folder does not say which node it belongs to. Name the folder that was given to serve.
var ErrNoNode = errors.New("not the data folder of a node: the file identity is missing or damaged, and the journal or the metadata is, too")

// job is a process that only uses its disk.
type job struct {
	*files.Files
	Options
	world   broker.World
	journal *journal.Journal
	// salvaged is what is left of a damaged journal. Apply replaces it by tails.
	salvaged journal.Salvaged
	tails    tails
	// identity is valid unless the folder is Interrupted or has lost it.
	identity bootstrap.Identity
	// remembered has the counters of the folder, once the journal is open. It is zero if they are of another cluster.
	remembered counters.Memory
	// done is nil once the job has ended.
	done func(error)
}

func (*job) Wake()                              {}
func (*job) Receive(env.Endpoint, *api.Message) {}
func (*job) Lost(env.Endpoint)                  {}
func (*job) Flush()                             {}

// Synced, like Loaded and Listed, drops the result if the job has ended. The journal can fail while
// other calls are under way, and their results must not begin the next step.
func (j *job) Synced(t env.Ticket, err error) {
	if j.done != nil {
		j.Files.Synced(t, err)
	}
}

func (j *job) Loaded(t env.Ticket, data []byte, err error) {
	if j.done != nil {
		j.Files.Loaded(t, data, err)
	}
}

func (j *job) Listed(t env.Ticket, entries []env.FileInfo, err error) {
	if j.done != nil {
		j.Files.Listed(t, entries, err)
	}
}

func (j *job) end(err error) {
	if errors.Is(err, env.ErrNoSpace) {
		err = fmt.Errorf("%w; nothing is lost: free some space outside the data folder, or move the folder to a larger disk", err)
	}
	if done := j.done; done != nil {
		j.done = nil
		done(err)
	}
}

// ifOK returns a callback that ends the job on an error, and otherwise goes on.
func (j *job) ifOK(then func()) func(error) {
	return func(err error) {
		if err != nil {
			j.end(err)
		} else if j.done != nil {
			then()
		}
	}
}

// inTurn takes one asynchronous step for each element of a list.
func inTurn[T any](list []T, step func(element T, next func()), then func()) {
	if len(list) == 0 {
		then()
		return
	}
	step(list[0], func() { inTurn(list[1:], step, then) })
}

// find looks for a file at the top of the data folder.
func (j *job) find(name string, then func(size int64, exists bool)) {
	j.List("", func(entries []env.FileInfo, err error) {
		for _, e := range entries {
			if e.Name == name {
				then(e.Size, true)
				return
			}
		}
		j.ifOK(func() { then(0, false) })(err)
	})
}

// read loads a file at the top of the data folder. A missing file is empty.
func (j *job) read(name string, then func([]byte)) {
	j.find(name, func(size int64, _ bool) {
		if size == 0 {
			then(nil)
			return
		}
		j.Load(name, 0, int(min(size, MaxSurveyBytes)), func(data []byte, err error) { j.ifOK(func() { then(data) })(err) })
	})
}

// readStage finds out how far the folder is. An untouched folder has no survey yet.
func (j *job) readStage(then func(*Folder)) {
	j.read(bootstrap.IdentityFile, func(identity []byte) {
		j.read(bootstrap.RecoveryFile, func(data []byte) {
			var valid bool
			j.identity, valid = bootstrap.DecodeIdentity(identity)
			switch e, err := unseal(data); {
			case !valid && err != nil && string(identity) != noIdentity:
				j.identity = bootstrap.Identity{}
				then(&Folder{LostIdentity: true})
			case !valid && err != nil:
				j.end(fmt.Errorf("read the file %s: %w", bootstrap.RecoveryFile, err))
			case !valid:
				j.tails = e.Tails
				then(&Folder{Survey: surveyOf(e.Surveys, e.Node), Stage: Interrupted, agreed: e.Surveys})
			case err == nil && strings.HasPrefix(j.identity.Cluster, clusterOf(e.Surveys)):
				then(&Folder{Survey: surveyOf(e.Surveys, e.Node), Stage: Finished, agreed: e.Surveys})
			default:
				then(&Folder{})
			}
		})
	})
}

// openJournal leaves j.journal nil if the journal is damaged or missing. It refuses one that is older than the data
// folder, because that would take the records that were written directly to the segments since for leftovers of a crash.
func (j *job) openJournal(then func()) {
	j.read(counters.File, func(data []byte) {
		j.startJournal(true, func(err error) {
			if remembered := counters.Decode(data); remembered.Cluster == j.identity.Cluster {
				j.remembered = remembered
			}
			if err == nil && j.journal.Synced() < j.remembered.Synced {
				err = ErrJournal
			}
			if errors.Is(err, journal.ErrDamaged) {
				err = nil
			}
			j.ifOK(then)(err)
		})
	})
}

func (j *job) startJournal(mustExist bool, done func(error)) {
	journal.Open(j.Files, j.journalOptions(mustExist), func(opened *journal.Journal, err error) {
		j.journal = opened
		done(err)
	})
}

func (j *job) journalOptions(mustExist bool) journal.Options {
	return journal.Options{
		Folder: bootstrap.JournalFolder, MustExist: mustExist, FileBytes: j.Node.JournalFileBytes, Files: j.Node.JournalFiles,
		ReadBytes: int64(j.world.Limits.OrDefault().RecoveryBytes), Limits: j.world.Limits,
		HasSpace: func(int64) bool { return false }, Salt: j.world.Random.Uint64, Fail: j.end, Trace: func(trace.Event) {},
	}
}

// ErrJournal: the journal opens, but the data folder has come further.
var ErrJournal = errors.New("the journal is older than the segments; check that the folder is complete, or move the folder journal out of it and recover from the segments with --force")

// errMixed replaces the advice of broker.ErrMixed, which is to give the folder up.
var errMixed = errors.New("the folder has the identity of one node and the journal of another; move the one that does not belong there out of it, and recover with --force")

// fingerprint sums up where each log ends. By raft's log matching, that fixes all entries.
func (j *job) fingerprint() string {
	if j.journal == nil {
		return damagedJournal
	}
	var b []byte
	for _, group := range j.journal.Groups() {
		i := j.journal.Image(group)
		term, _ := i.Term(i.Last())
		b = fmt.Appendln(b, group, i.Replica, i.Folder, i.Hard.Term, i.Checkpoint, i.Last(), term)
	}
	return digest(b)
}

func (j *job) logOf(group api.GroupID, id api.ReplicaID, number uint64) segment.Log {
	return segment.Log{Files: j.Files, Folder: replica.LogFolder(broker.GroupFolder(group), id, number), Group: group, Limits: j.world.Limits}
}
