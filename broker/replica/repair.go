package replica

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

// segmentRepair repairs damaged and lost segments, one at a time, with copies from other replicas.
// The entries in these segments are committed, so a majority has them. During the repair, the
// replica still takes part in the group. Fetches of the damaged part fail with LOG_DAMAGED, and a
// follower that needs this part from its leader waits for the repair.
//
// A read or the scrub finds the damage, such as a bad sector (reportDamage in segment/scrub.go).
// The callback that repairOnDamage has registered queues the file.
// repairNext asks the other replicas in turn, until one has a good copy. After a failed request,
// the copy of the file starts over. If the disk refuses to write the good copy, the node stops. For
// a log that does not open at all, see repairLog.
type segmentRepair struct {
	cfg    Config
	folder string // the folder with the log's segment files
	// queue has the files to repair. The first one is being repaired.
	queue []segment.DamagedFile
	// attempt selects the replica to ask. It grows after each failure, so replicas take turns.
	// refusals counts the replicas in a row that had none of the log's files.
	// failures counts the failed attempts since a file was last repaired, and sets the length of the
	// next pause. countRefusal lowers it.
	attempt, refusals, failures int
	// alone: the last request found no other replica.
	alone bool
	// cancelled() reports whether the repair is no longer needed. dropped(i) reports whether the
	// segment with index i has been removed from the log.
	cancelled func() bool
	dropped   func(api.Index) bool
	// newest is the segment of the checkpoint, without which the log cannot open. Only repairLog sets
	// newest and skip.
	newest api.Index
	// skip opens the log without an older segment and those before it, and leaves the files alone. The running
	// replica then learns from its own entries whether it needs them.
	skip func(api.Index)
	// repaired is called for each file that was repaired or dropped by retention. Its second
	// argument is the index of the preceding segment in the log, or 0 if there is none.
	repaired func(file segment.DamagedFile, before api.Index)
}

// maxRefusals limits the attempts to repair a log that cannot be opened. A peer refuses to supply
// the log's files if retention has deleted all of them on its disk. After this many refusals in a
// row, the log is considered lost, and the replica must be replaced.
const maxRefusals = 8

// failuresPerTurn is the number of failed attempts after which another damaged file gets its turn.
const failuresPerTurn = 8

// eagerRereads is how often a sole replica reads its file again after every pause. That takes about a minute,
// after which the damage is unlikely to pass, and not worth so much reading.
const eagerRereads = 24

// ErrAlone means that no other node has a replica of the group.
var ErrAlone = errors.New("no other node has this log")

func (s *segmentRepair) log() segment.Log {
	return segment.Log{
		Files:  s.cfg.Files,
		Folder: s.folder,
		Group:  s.cfg.Group,
		Cache:  s.cfg.Cache,
		Limits: s.cfg.Limits,
	}
}

// pending reports whether a file waits for its repair. s may be nil.
func (s *segmentRepair) pending() bool { return s != nil && len(s.queue) > 0 }

// enqueue queues a file, unless it is queued already.
func (s *segmentRepair) enqueue(file segment.DamagedFile) {
	if slices.ContainsFunc(s.queue, func(f segment.DamagedFile) bool { return f.Segment == file.Segment }) {
		return
	}
	s.queue = append(s.queue, file)
	s.traceFile("damaged segment found", file)
	if len(s.queue) == 1 {
		s.repairNext()
	}
}

func (s *segmentRepair) traceFile(what string, file segment.DamagedFile) {
	s.cfg.Trace(trace.Event{
		Level:   trace.Warn,
		Name:    what,
		Group:   s.cfg.Group,
		Replica: s.cfg.ID,
		Index:   file.Segment,
		File:    file.Name(s.folder),
		Bytes:   file.Length,
	})
}

// repairNext starts to repair the first file of the queue.
func (s *segmentRepair) repairNext() {
	if len(s.queue) == 0 || s.cancelled() {
		return
	}
	if s.dropped(s.queue[0].Segment) {
		s.removeFirst(0)
		return
	}
	segment.NewRepair(s.log(), s.queue[0], func(file *segment.Repair, err error) {
		switch {
		case s.cancelled():
		case err != nil:
			s.retryLater()
		default:
			s.copyNext(file)
		}
	})
}

func (s *segmentRepair) copyNext(file *segment.Repair) {
	position, length, more := file.Next(s.cfg.CopyBytes())
	if !more {
		file.Finish(s.fileRepaired)
		return
	}
	s.request(file.Segment(), position, length, func(data []byte, err error) {
		if s.dropped(file.Segment()) {
			s.removeFirst(0)
			return
		}
		if err == nil {
			err = file.Write(data)
		}
		if err != nil {
			s.copyFailed(file.Segment(), err)
			return
		}
		s.refusals = 0
		s.copyNext(file)
	})
}

// request fetches a byte range of a segment from another replica, chosen round-robin by s.attempt.
// An empty answer counts as an error.
func (s *segmentRepair) request(index api.Index, position int64, length int, done func([]byte, error)) {
	s.cfg.Copier.CopyFromAny(s.cfg.Group, s.attempt, index, position, length, func(data []byte, err error) {
		if s.cancelled() {
			return
		}
		s.alone = errors.Is(err, ErrAlone)
		if err == nil && len(data) == 0 {
			err = segment.ErrGone
		}
		done(data, err)
	})
}

// copyFailed handles a failed copy: the other replica lacks the file, has a damaged copy or does
// not answer. Normally the next replica is asked after a pause.
func (s *segmentRepair) copyFailed(index api.Index, err error) {
	// The log of meta has no records, so it never needs its older segments.
	mayBeNeedless := isGone(err) || s.cfg.Group == api.MetaGroup
	switch {
	case index < s.newest && mayBeNeedless:
		s.skip(index)
	case index == s.newest && isGone(err):
		s.countRefusal()
	default:
		if !isInconclusive(err) {
			s.refusals = 0
		}
		s.retryLater()
	}
}

// countRefusal handles a peer's answer that it lacks the segment without which this log cannot open.
// After maxRefusals such answers in a row, the log is reported lost.
func (s *segmentRepair) countRefusal() {
	s.refusals++
	if s.refusals >= maxRefusals {
		s.cfg.Copier.LogLost(s.cfg.Group)
	}

	// The peer did answer, so a long backoff is not needed. Lowering s.failures shortens the pause.
	s.failures = min(s.failures, s.refusals-1)
	s.retryLater()
}

func (s *segmentRepair) retryLater() {
	s.attempt++
	s.failures++
	if s.failures%failuresPerTurn == 0 {
		// Perhaps no reachable replica has this file, so another file gets its turn.
		s.queue = append(s.queue[1:], s.queue[0])
	}
	s.cfg.Copier.RetryLater(s.failures, s.retry)
}

// retry continues the repair after a failed attempt.
func (s *segmentRepair) retry() {
	// The file may be intact after all, because a disk may return wrong data on one read and the right data on
	// the next. So the file is checked again at failure 1, 2, 4, 8, 12 and so on. A sole replica has no other
	// hope, and checks more often.
	eager := s.alone && s.failures <= eagerRereads
	skipsCheck := !eager && s.failures > 2 && s.failures%4 != 0
	if len(s.queue) == 0 || s.cancelled() || skipsCheck {
		s.repairNext()
		return
	}

	segment.CheckFile(s.log(), s.queue[0], func(file segment.DamagedFile, before api.Index, whole bool) {
		if whole {
			s.fileIntact(file, before)
			return
		}
		s.repairNext()
	})
}

// fileIntact ends the repair of a file that turned out to be intact when checked again.
func (s *segmentRepair) fileIntact(file segment.DamagedFile, before api.Index) {
	// An interrupted copy may have fixed the damage with writes that are not synced.
	segment.SyncFile(s.cfg.Files, s.folder, file.Segment, func(err error) { s.fileRepaired(file, before, err) })
}

// fileRepaired ends the repair of the first file in the queue.
func (s *segmentRepair) fileRepaired(file segment.DamagedFile, before api.Index, err error) {
	switch {
	case s.cancelled():
	case s.dropped(file.Segment):
		s.removeFirst(0)
	case err != nil:
		s.cfg.Host.Fail(err)
	default:
		s.queue[0] = file
		s.traceFile("damaged segment restored", file)
		s.removeFirst(before)
	}
}

// removeFirst removes the first file from the queue, reports it to s.repaired, and starts to repair
// the next one. The argument is the index of the segment that precedes the removed file, or 0.
func (s *segmentRepair) removeFirst(before api.Index) {
	file := s.queue[0]
	s.queue = s.queue[1:]
	s.failures = 0
	s.repaired(file, before)
	s.repairNext()
}

// repairOnDamage makes the replica repair the missing files of a log. It also repairs damage that
// reads and scrubs find.
func (r *Replica) repairOnDamage(store *segment.Store) {
	repair := &segmentRepair{
		cfg:       r.cfg,
		folder:    folderName(r.cfg, r.folder),
		cancelled: func() bool { return r.closed || r.store != store },
		dropped: func(index api.Index) bool {
			_, held := store.FileToRepair(index)
			missing, lacks := store.Missing(r.keep(r.machine.LogStart()))
			isMissing := lacks && missing.Segment == index
			return !held && !isMissing
		},
	}
	r.repair = repair

	repair.repaired = func(file segment.DamagedFile, _ api.Index) {
		if _, held := store.FileToRepair(file.Segment); held {
			store.Repaired(file)
			return
		}
		r.addOldest(repair, store, file)
	}
	store.OnDamage(func(index api.Index) {
		if file, held := store.FileToRepair(index); held && !repair.cancelled() {
			repair.enqueue(file)
			r.NeedPump() // a checkpoint may remove the file
		}
	})
	if file, lacks := r.missingFile(); lacks {
		repair.enqueue(file)
	}
}

// addOldest adds a repaired file before the oldest file of the log, and starts the repair of the
// next missing file. If retention has dropped the repaired file by now, addOldest removes it
// instead.
func (r *Replica) addOldest(repair *segmentRepair, store *segment.Store, file segment.DamagedFile) {
	if _, lacks := r.missingFile(); !lacks {
		r.removeNeedless(file.Segment)
		return
	}

	again := func() {
		next, lacks := r.missingFile()
		switch {
		case repair.cancelled():
		case lacks:
			r.findOlder(repair, store, next)
		default:
			// The log may have been opened without older files. If Prepend has failed, this file is one of them.
			r.removeNeedless(store.First() - 1)
		}
	}
	store.Prepend(file, func(done bool) {
		if done {
			again()
		} else {
			// Pause for as long as after a whole turn of failures.
			r.cfg.Copier.RetryLater(failuresPerTurn, again)
		}
	})
}

// findOlder gets the file that precedes the open log. The file may be intact on this disk, if the log was opened
// without it.
func (r *Replica) findOlder(repair *segmentRepair, store *segment.Store, file segment.DamagedFile) {
	segment.CheckFile(repair.log(), file, func(checked segment.DamagedFile, _ api.Index, whole bool) {
		switch {
		case repair.cancelled():
		case whole:
			// An interrupted copy may have left it unsynced.
			segment.SyncFile(r.cfg.Files, repair.folder, file.Segment, func(err error) {
				switch {
				case repair.cancelled():
				case err != nil && !repair.dropped(file.Segment):
					r.cfg.Host.Fail(err)
				default:
					r.addOldest(repair, store, checked)
				}
			})
		default:
			repair.enqueue(file)
		}
	})
}

// removeNeedless removes the files up to an index, which precede the open log. The entries that the replica
// has applied must show that it needs none of them.
func (r *Replica) removeNeedless(last api.Index) {
	repair := r.repair
	r.gaveUpFile = true
	r.NeedPump()
	assertSegmentsPrecede(r.cfg.Group, last, r.store.First())
	segment.RemoveUpTo(r.cfg.Files, repair.folder, last, func(err error) {
		if err != nil && !repair.cancelled() {
			r.cfg.Host.Fail(err)
		}
	})
}

// missingFile reports whether the disk has lost segments at the start of the log, and returns the
// newest of them. While a file is missing, this replica must not offer its log as a complete copy.
// It must also not tell other replicas that retention has dropped the file.
func (r *Replica) missingFile() (segment.DamagedFile, bool) {
	if r.store == nil {
		return segment.DamagedFile{}, false
	}
	return r.store.Missing(r.keep(r.machine.LogStart()))
}

// DamagedBelow returns the offset at which the last damaged segment ends. It returns false unless the
// repair has failed at each other replica.
func (r *Replica) DamagedBelow() (end api.Offset, damaged bool) {
	if !r.repair.pending() || r.repair.failures <= len(r.Members()) {
		return 0, false
	}
	for _, file := range r.repair.queue {
		end = max(end, r.store.EndOf(file.Segment))
	}
	return end, true
}

// Scrub looks for damage in the next part of the log. It reads about the given number of bytes.
func (r *Replica) Scrub(bytes int) {
	if r.store != nil && !r.closed {
		r.store.Scrub(bytes)
	}
}

// repairLog repairs the synced part of a log that does not open, and then opens it again. If no
// file is damaged, it calls whenIntact instead.
func (o *logOpener) repairLog(image *journal.Image, whenIntact func()) {
	cfg := o.cfg
	repair := &segmentRepair{
		cfg:       cfg,
		folder:    folderName(cfg, image.Folder),
		cancelled: o.cancelled,
		dropped:   func(api.Index) bool { return false },
		newest:    image.Checkpoint.Segment,
		skip: func(index api.Index) {
			o.after = index
			o.open()
		},
	}
	segment.List(cfg.Files, repair.folder, func(files []segment.File, err error) {
		switch {
		case repair.cancelled():
		case err != nil:
			whenIntact()
		default:
			files = slices.DeleteFunc(files, func(f segment.File) bool { return f.Segment <= o.after })
			l := &logScan{segmentRepair: repair, files: files, whenRepaired: o.open, whenIntact: whenIntact}
			repair.repaired = func(file segment.DamagedFile, before api.Index) { l.checkPrevious(file, before) }
			at := image.Checkpoint
			l.check(segment.DamagedFile{Segment: at.Segment, Length: at.Length})
		}
	})
}

// logScan checks the synced files of a log, newest first, and repairs damaged and missing ones.
// Each file names the file before it, so logScan knows which files should be there. It cannot tell
// whether a file before the oldest one is missing.
type logScan struct {
	*segmentRepair
	files                    []segment.File
	damaged                  bool // some file was damaged
	whenRepaired, whenIntact func()
}

func (l *logScan) check(file segment.DamagedFile) {
	segment.CheckFile(l.log(), file, func(file segment.DamagedFile, before api.Index, whole bool) {
		switch {
		case l.cancelled():
		case whole:
			l.checkPrevious(file, before)
		default:
			l.damaged = true
			l.enqueue(file)
		}
	})
}

// checkPrevious continues the scan with the file that precedes the given file. If no file precedes
// it, the scan ends.
func (l *logScan) checkPrevious(file segment.DamagedFile, before api.Index) {
	hasPrevious := before > 0 && len(l.files) > 0 && l.files[0].Segment <= before
	switch {
	case hasPrevious:
		l.check(segment.DamagedFile{Segment: before, Last: file.Segment})
	case l.damaged:
		l.whenRepaired()
	default:
		l.whenIntact()
	}
}

// isInconclusive reports whether an error, such as a timeout, leaves open whether the peer has the
// segment.
func isInconclusive(err error) bool {
	var e *api.Error
	return errors.As(err, &e) && e.GetCode() != api.Code_LOG_DAMAGED
}

// isGone reports whether a peer has said that it does not have a segment.
func isGone(err error) bool {
	if errors.Is(err, segment.ErrGone) {
		return true
	}
	var e *api.Error
	return errors.As(err, &e) && e.GetCode() == api.Code_SEGMENT_GONE
}
