package segment

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Salvaged is the part of a log that opens without the help of another replica.
type Salvaged struct {
	// Store lacks the oldest files if damage separates them from the rest.
	Store *Store
	// End is the end of Store. Short is set if that is before the synced position.
	End   Position
	Short bool
	// Damaged is set if Store still has a damaged segment.
	Damaged bool
}

// Salvage is Open for a log that cannot be repaired. It gives up as little as it must.
type Salvage struct {
	Log    Log
	Synced Position
	// HistoryBytes is how much of the log before Synced is replayed at least, if it is intact.
	HistoryBytes int64
	// Replayer begins again after each damage.
	Replayer Replayer
}

// Run opens the log. The error is ErrDamaged if no part of it opens. Run writes as Open does, and
// removes no file before Store.First.
func (s Salvage) Run(done func(Salvaged, error)) {
	List(s.Log.Files, s.Log.Folder, func(found []File, err error) {
		if err != nil {
			done(Salvaged{}, err)
			return
		}
		v := &salvager{Salvage: s, found: found, trusted: s.Synced, done: done}
		v.findAnchor(len(found) - 1)
	})
}

// salvager opens a log repeatedly, and asks for less after each failure.
type salvager struct {
	Salvage
	found []File
	// anchor is the end of the newest synced state frame that can be read. trusted is the position up
	// to which the log must be valid: Synced, or anchor.
	anchor, trusted Position
	// replayFrom is the first segment to replay. damaged are those that could not be replayed.
	replayFrom api.Index
	damaged    []api.Index
	done       func(Salvaged, error)
}

// findAnchor searches backwards from the file found[n].
func (v *salvager) findAnchor(n int) {
	for n >= 0 && v.found[n].Segment > v.Synced.Segment {
		n--
	}
	if n < 0 {
		v.done(Salvaged{}, fmt.Errorf("%w: no readable segment in %s", ErrDamaged, v.Log.Folder))
		return
	}
	readState(v.Log, v.found[n], func(fr *Frame, err error) {
		if err != nil {
			v.findAnchor(n - 1)
			return
		}

		v.anchor = Position{fr.Index, fr.Index, int64(fr.bytes())}
		if fr.Index != v.Synced.Segment {
			v.trusted = v.anchor
		}

		bytes := v.found[n].Length
		for n > 0 && bytes < v.HistoryBytes {
			n--
			bytes += v.found[n].Length
		}
		v.replayFrom = v.found[n].Segment
		v.open()
	})
}

func (v *salvager) open() {
	var r *recovery
	r = newRecovery(v.Log, v.trusted, v.Replayer, func(s *Store, _ Torn, err error) {
		inEntries := len(r.s.segments) > r.at
		switch {
		case err == nil:
			v.done(v.result(s), nil)
		case errors.Is(err, ErrDamaged) && v.avoid(r.at, inEntries):
			v.open()
		default:
			v.done(Salvaged{}, err)
		}
	})
	r.found = v.found
	r.readWholeFrom = v.replayFrom
	r.listed()
}

// avoid prepares the next attempt after a failure in found[n]. inEntries says that the file's state
// frame was accepted. avoid returns false if there is nothing left to give up.
func (v *salvager) avoid(n int, inEntries bool) bool {
	segment := v.found[n].Segment
	inHistory := segment < v.anchor.Segment && segment >= v.replayFrom
	switch {
	case inHistory:
		// The next state frame supersedes this file's entries, so the log opens without replaying them.
		v.damaged = append(v.damaged, segment)
		v.replayFrom = v.found[n+1].Segment
	case inEntries && v.trusted != v.anchor:
		// Recovery cuts the log at damage beyond the trusted position, instead of failing.
		v.trusted = v.anchor
	case n > 0:
		// The file may be intact, and its predecessor missing. So only the older files are given up.
		v.found = v.found[n:]
	case segment < v.anchor.Segment:
		v.found = v.found[1:]
	default:
		return false
	}
	return true
}

func (v *salvager) result(s *Store) Salvaged {
	out := Salvaged{Store: s, End: Position{s.last, s.active().index, s.active().length}}
	out.Short = v.Synced.newer(out.End)
	out.Damaged = slices.ContainsFunc(v.damaged, func(index api.Index) bool { return index >= s.First() })
	return out
}

// CutAfter durably removes what follows the first end.Length bytes of a segment. No store may use
// the log.
func CutAfter(log Log, end File, done func(error)) {
	log.Files.List(log.Folder, func(entries []env.FileInfo, err error) {
		if err != nil {
			done(wrap("list", log.Folder, err))
			return
		}

		if _, exists := findSummary(log.Folder, entries); exists {
			// Other entries may take the place of those that the summary covers.
			log.Files.Remove(log.Folder + summaryName)
		}
		found := segmentsIn(log.Folder, entries)
		for _, file := range found {
			if file.Segment > end.Segment {
				log.Files.Remove(file.Name(log.Folder))
			}
		}

		i := slices.IndexFunc(found, func(f File) bool { return f.Segment == end.Segment })
		if i < 0 {
			log.Files.Sync(log.Folder, done)
			return
		}
		// Truncate would extend a shorter file with zeros.
		log.Files.Truncate(end.Name(log.Folder), min(end.Length, found[i].Length))
		SyncFile(log.Files, log.Folder, end.Segment, done)
	})
}
