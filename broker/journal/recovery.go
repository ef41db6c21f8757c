package journal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// ErrDamaged: data that was synced is missing from the journal. So the node may have forgotten
// votes and acknowledgements, and must not continue under its identity. If the missing files cannot
// be put back, remove the node from the cluster, move its data folder aside, and let it join again.
var ErrDamaged = errors.New("the journal is damaged: what was synced is missing, so the node cannot trust its" +
	" promises; check that the data folder is complete and its disk is mounted; otherwise move the folder aside," +
	" remove this node from the cluster and join again, under a new identity")

// ErrVersion: another version of the format wrote this journal.
var ErrVersion = errors.New("the journal was written by another version of reprise: run that one on it")

// Open reads the journal in a folder, or creates one, and passes it to done. The error is
// ErrDamaged, ErrVersion or an error of the disk.
func Open(f *files.Files, opts Options, done func(*Journal, error)) {
	if opts.Files < minFiles || opts.FileBytes < sector || opts.FileBytes%sector != 0 {
		panic(fmt.Sprintf("journal: %d files of %d bytes", opts.Files, opts.FileBytes))
	}
	opts.Limits = opts.Limits.OrDefault()

	j := &Journal{
		disk:      f,
		opts:      opts,
		images:    make(map[api.GroupID]*Image),
		gathering: draft{plain: emptyBatch(nil)},
		limit:     opts.Files,
		choice:    choice{limits: opts.Limits, shortOfCPU: opts.ShortOfCPU},
	}
	r := &recovery{disk: f, opts: opts, done: done, journal: j}
	r.scanned = r.checkBatches
	f.List(opts.Folder, r.listed)
}

// recovery opens a journal. It reads every file, to find out which batches are valid. Meanwhile it
// replays the batches that it expects to be valid; see replayer. If it has expected others, it
// reads the valid batches again.
type recovery struct {
	disk    *files.Files
	opts    Options
	done    func(*Journal, error)
	journal *Journal
	// scanned is called when all files are read.
	scanned func()

	slots []*slot
	found []location
	// syncMarks holds the sync marks found. Each stands after the last batch of a file, and proves
	// that the next file had a synced batch.
	syncMarks []Header
	// otherVersion is set if a batch has an unknown format version.
	otherVersion bool
	// torn holds the headers of batches that are not whole.
	torn []Header
	// chain holds the valid batches that are still needed, in order of sequence number.
	chain  []location
	replay replayer
}

// location is the header of an intact batch, with its file (slot), position and size.
type location struct {
	Header
	slot     int
	at, size int64
}

func (l *location) end() int64 { return l.at + l.size }

func (r *recovery) fail(err error) {
	r.done(nil, fmt.Errorf("open journal %s: %w", r.opts.Folder, err))
}

func (r *recovery) listed(entries []env.FileInfo, err error) {
	if err != nil {
		r.fail(err)
		return
	}
	for _, e := range entries {
		n, err := strconv.Atoi(strings.TrimPrefix(e.Name, r.opts.Folder))
		if err != nil || slotName(r.opts.Folder, n) != e.Name {
			continue
		}
		r.slots = append(r.slots, &slot{name: e.Name, size: e.Size})
		r.journal.nextName = max(r.journal.nextName, n+1)
	}
	r.readFirstHeaders(nil)
}

// firstHeader is the unchecked header at the beginning of a file, or zero if there is none.
type firstHeader struct {
	Header
	slot *slot
}

// readFirstHeaders reads the first sector of each file, and then starts the scan.
func (r *recovery) readFirstHeaders(headers []firstHeader) {
	if n := len(headers); n < len(r.slots) {
		r.load(r.slots[n], 0, min(sector, r.slots[n].size), func(data []byte) {
			h, _ := readHeader(data)
			r.readFirstHeaders(append(headers, firstHeader{h, r.slots[n]}))
		})
		return
	}

	// The headers suggest the order of the files, and the oldest batch that is needed. They only decide
	// where the replay begins, so a wrong header costs no more than a second reading.
	slices.SortStableFunc(headers, func(a, b firstHeader) int {
		return cmp.Or(cmp.Compare(a.Salt, b.Salt), cmp.Compare(a.Number, b.Number))
	})
	var oldest uint64
	for n, h := range headers {
		r.slots[n] = h.slot
		oldest = h.Oldest
	}
	r.replay = newReplayer(oldest)
	r.scan(0, 0, 0)
}

// scan looks for batches in the journal's files, starting at the given position in the nth file.
// The parameter need is the minimum size of the first read, so that a large batch is read whole.
func (r *recovery) scan(n int, at, need int64) {
	if n == len(r.slots) {
		r.scanned()
		return
	}
	s := r.slots[n]
	length := min(max(need, r.pieceBytes()), s.size-at)
	r.load(s, at, length, func(data []byte) {
		if next, need := r.scanPiece(n, at, data); next < s.size {
			r.scan(n, next, need)
			return
		}
		r.scan(n+1, 0, 0)
	})
}

// pieceBytes is how much recovery reads at a time, in whole sectors.
func (r *recovery) pieceBytes() int64 {
	return max(cmp.Or(r.opts.ReadBytes, math.MaxInt64)/sector, 1) * sector
}

// scanPiece records the batches, and the markers left by writeSyncMark, that it finds in data. The
// data was read from the nth file at the given position. It returns the position of the next read.
// If data ends inside a batch, the next read starts at that batch, and need is the batch's size.
func (r *recovery) scanPiece(n int, position int64, data []byte) (at, need int64) {
	for at = position; at < position+int64(len(data)); {
		rest := data[at-position:]
		// A batch that reaches beyond this piece is not torn, unless it also reaches beyond the file.
		claimed := claimedSize(rest)
		if claimed > int64(len(rest)) && claimed <= r.slots[n].size-at {
			return at, claimed
		}

		h, size := readHeader(rest)
		seen, marked := decodeSyncMark(rest)
		switch {
		case size > 0:
			l := location{Header: h, slot: n, at: at, size: size}
			r.found = append(r.found, l)
			r.replay.offer(l, r.slots[n], rest[:size])
		case h.Number > 0:
			r.torn = append(r.torn, h)
		case marked:
			r.syncMarks = append(r.syncMarks, seen)
		case otherVersion(rest):
			r.otherVersion = true
		}
		at += max(size, sector)
	}
	return at, 0
}

// load reads a byte range of a journal file. An error or a short read fails the recovery.
func (r *recovery) load(s *slot, at, length int64, done func([]byte)) {
	r.disk.Load(s.name, at, int(length), func(data []byte, err error) {
		if err == nil && int64(len(data)) != length {
			err = env.ErrIO
		}
		if err != nil {
			r.fail(fmt.Errorf("read %s: %w", s.name, err))
			return
		}
		done(data)
	})
}

// checkBatches decides which batches are valid, once all files are read, and begins the new run after them.
func (r *recovery) checkBatches() {
	j := r.journal
	var salt uint64
	for _, l := range r.found {
		s := r.slots[l.slot]
		s.used = true
		s.hasVersion2 = s.hasVersion2 || !l.WithExtents
		salt = max(salt, l.Salt)
	}

	var ok bool
	r.chain, ok = validBatches(r.found, r.syncMarks)
	// A new journal begins with an empty batch, so a journal without any batch was lost.
	lost := len(r.chain) == 0 && r.opts.MustExist
	switch {
	case len(r.found) == 0 && r.otherVersion:
		r.fail(ErrVersion)
		return
	case !ok, lost, r.fileTruncated():
		r.fail(ErrDamaged)
		return
	}

	if n := len(r.chain); n > 0 {
		j.synced = r.chain[n-1].Number
		j.syncUnrecorded = true
		j.withExtents = r.chain[n-1].WithExtents
	}
	j.next = j.synced + 1
	j.start = j.next
	j.salt = newerSalt(salt, j.opts.Salt())
	if slices.ContainsFunc(r.torn, func(h Header) bool { return h.Number == j.next }) {
		j.traceMark("journal: torn end cut")
	}

	switch {
	case len(r.chain) == 0:
		r.findFreeSlots()
	case slices.Equal(r.replay.applied, r.chain):
		r.replayed()
	default:
		j.traceMark("journal: read again")
		r.replay = newReplayer(r.chain[0].Number)
		r.readAgain(0)
	}
}

// fileTruncated reports whether a file has lost its end. Each batch records how long its file was.
func (r *recovery) fileTruncated() bool {
	if len(r.chain) == 0 {
		return false
	}
	// Only synced batches count, because a crash may have undone the growth of the file for a later one.
	synced := r.chain[len(r.chain)-1].Synced
	return slices.ContainsFunc(r.chain, func(l location) bool {
		return l.Number <= synced && l.Size > uint64(r.slots[l.slot].size)
	})
}

// readAgain replays the valid batches r.chain[n:]. It loads consecutive batches of one file
// together, up to pieceBytes.
func (r *recovery) readAgain(n int) {
	if n == len(r.chain) {
		r.replayed()
		return
	}
	first := r.chain[n]
	end := n + 1
	inPiece := func(l location) bool { return l.slot == first.slot && l.end()-first.at <= r.pieceBytes() }
	for end < len(r.chain) && inPiece(r.chain[end]) {
		end++
	}

	s := r.slots[first.slot]
	r.load(s, first.at, r.chain[end-1].end()-first.at, func(data []byte) {
		for _, l := range r.chain[n:end] {
			batch := data[l.at-first.at : l.end()-first.at]
			if h, size := readHeader(batch); h == l.Header && size == l.size {
				r.replay.offer(l, s, batch)
			}
		}
		if len(r.replay.applied) < end {
			r.fail(ErrDamaged)
			return
		}
		r.readAgain(end)
	})
}

// replayed gives the journal the result of the replay, once all valid batches are applied.
func (r *recovery) replayed() {
	r.journal.images = r.replay.images
	r.journal.live = r.replay.live
	if r.opts.Check != nil {
		if err := r.opts.Check(r.journal); err != nil {
			r.done(nil, err)
			return
		}
	}

	// Perhaps the last batch's sync failed or never ended. Then recovery has read the batch from the page
	// cache, and it is not on the disk.
	r.resyncLastBatch(r.chain[len(r.chain)-1], r.replay.last)
}

// resyncLastBatch writes the last batch again, and syncs it.
func (r *recovery) resyncLastBatch(l location, data []byte) {
	s := r.slots[l.slot]
	name := s.name
	s.size = max(s.size, int64(l.Size))
	r.disk.Truncate(name, s.size)
	r.disk.WriteAt(name, l.at, data)
	r.disk.Sync(name, func(err error) {
		if err != nil {
			r.fail(fmt.Errorf("write %s: %w", name, err))
			return
		}
		r.findFreeSlots()
	})
}

// findFreeSlots marks as free the slots (journal files) that hold no needed batch.
func (r *recovery) findFreeSlots() {
	j := r.journal
	live := make(map[*slot]bool)
	for _, f := range j.live {
		// A journal never returns to a file. Its batches seem to if somebody has copied a file, and the copy
		// is damaged. The file would then be freed with its first batches, while its later ones are needed.
		if live[f.slot] {
			r.fail(fmt.Errorf("another file has some of the batches of %s: %w", f.slot.name, ErrDamaged))
			return
		}
		live[f.slot] = true
	}
	for _, s := range r.slots {
		if !live[s] {
			j.free = append(j.free, s)
		}
	}
	j.count = len(r.slots)
	if j.count == 0 {
		r.ensureSlots()
		return
	}

	// The previous process may have died before the files' names were durable.
	r.disk.Sync(r.opts.Folder, func(err error) {
		if err != nil {
			r.fail(err)
			return
		}
		r.ensureSlots()
	})
}

// ensureSlots creates journal files until there are at least minFiles and one is free. Then it
// completes the recovery.
func (r *recovery) ensureSlots() {
	j := r.journal
	enoughFiles := j.count >= minFiles && len(j.free) > 0
	switch {
	case enoughFiles && len(r.chain) == 0:
		r.writeFirstBatch()
		return
	case enoughFiles:
		r.done(j, nil)
		return
	}
	j.createSlot(func(err error) {
		if err != nil {
			r.fail(err)
			return
		}
		r.ensureSlots()
	})
}

// writeFirstBatch writes an empty first batch, because a journal without any batch counts as lost.
func (r *recovery) writeFirstBatch() {
	j := r.journal
	j.waiting = append(j.waiting, waiter{done: func() { r.done(j, nil) }, batch: j.next})
	j.Flush()
}

// saltShift divides Header.Salt into two halves. The upper half counts how often the journal was
// opened, and the lower half is random.
const saltShift = 32

// newerSalt returns the Header.Salt for a journal that has just been opened. The result exceeds
// old, the greatest salt used so far.
func newerSalt(old, random uint64) uint64 {
	return (old>>saltShift+1)<<saltShift | random&math.MaxUint32
}

// noSlot is the location.slot of a batch header that comes from a marker left by writeSyncMark.
// Such a marker proves that the batch was synced, but does not say which file holds it.
const noSlot = -1

// validBatches returns the valid batches that are still needed, in order. It returns false if one
// of them is missing.
func validBatches(found []location, syncMarks []Header) ([]location, bool) {
	valid, synced := unvoided(found, syncMarks)
	// The synced batches are valid, and so are those that follow them without a gap.
	last := synced
	for valid[last+1].Number != 0 {
		last++
	}

	// The last batch says how far back recovery must go. A batch that is missing there was synced, so the
	// gap is damage and not a torn end.
	var chain []location
	for n := last; n > 0 && (n == last || n >= valid[last].Oldest); n-- {
		if valid[n].Number == 0 {
			return nil, false
		}
		chain = append(chain, valid[n])
	}
	slices.Reverse(chain)
	return chain, true
}

// unvoided returns the batches that no later run has voided, by number, and the last number that is
// known to be synced.
func unvoided(found []location, syncMarks []Header) (map[uint64]location, uint64) {
	found = slices.Clone(found)
	for _, h := range syncMarks {
		found = append(found, location{Header: h, slot: noSlot})
	}
	slices.SortFunc(found, func(a, b location) int {
		return cmp.Or(cmp.Compare(b.Salt, a.Salt), cmp.Compare(a.Number, b.Number),
			cmp.Compare(a.slot, b.slot), cmp.Compare(a.at, b.at))
	})

	// The batches are sorted by run (salt), newest run first. A run voids the batches of older runs
	// whose number is its Header.Start or higher. floor is the lowest Start among the newer runs.
	valid := make(map[uint64]location)
	floor := uint64(math.MaxUint64)
	var synced uint64
	for k, l := range found {
		if k > 0 && found[k-1].Salt != l.Salt {
			floor = min(floor, found[k-1].Start)
		}
		if l.Number >= floor {
			continue
		}
		synced = max(synced, l.Synced)
		if l.slot != noSlot {
			valid[l.Number] = l
		}
	}
	return valid, synced
}
