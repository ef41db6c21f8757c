package bootstrap

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/counters"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
)

// PairingFile ties a journal on a disk of its own to its data folder. One such file is in the data folder, and
// one in JournalFolder. Both have the same id: any bytes that no other node has, followed by any number of zeros. An
// operator who moves a journal copies IdentityFile. A new node writes both files before its journal, so no crash
// leaves a journal without them.
//
// Each of the two folders also has a counters.File. The node saves it in the data folder first, so the sequence
// there is the same as the journal's, or higher by one.
const PairingFile = "pairing"

const journalPairingFile = JournalFolder + PairingFile

// Errors of a data folder and a journal that are no pair. Each text says what to do.
var (
	// ErrNoJournal: the data folder has a node, and there is no journal.
	ErrNoJournal = errors.New("the journal is missing. Is its disk mounted? Mount it, and start again. " +
		"If the disk is lost, replace the node, but keep the data folder: it may have the only replica of a partition, " +
		"and 'reprise recover --help' says how to save those records")
	// ErrNoData: there is a journal, and the data folder is empty.
	ErrNoData = errors.New("the data folder is empty, but there is a journal. Is the data's disk mounted? Mount it, and start again. " +
		"If the journal is another node's, give this node a --journal of its own. " +
		"If the data is lost, move the folder journal away too, and the node starts as a new one")
	// ErrUnpaired: neither folder has a PairingFile.
	ErrUnpaired = errors.New("nothing shows that the journal belongs to this data folder. Check --data and --journal. " +
		"If you have moved the journal out of this very folder, copy the file identity to pairing in the data folder, " +
		"and to journal/pairing in the journal folder")
	// ErrOtherJournal: the ids in the two files differ.
	ErrOtherJournal = errors.New("the journal belongs to another data folder: the files pairing and journal/pairing differ. " +
		"Check --data and --journal, and that the right disks are mounted")
	// ErrOldJournal: the node has used another copy of the journal since this one was made.
	ErrOldJournal = errors.New("the journal is an old copy, and lacks what the node has promised since. " +
		"Mount the disk with the current journal. If that is lost, replace the node, but keep the data folder: " +
		"it may have the only replica of a partition, and 'reprise recover --help' says how to save those records")
	// ErrOldData: the node has used another copy of the data folder since this one was made.
	ErrOldData = errors.New("the data folder is an old copy: the journal has been used with a newer one. " +
		"Mount the disk with the current data. If that is lost, replace the node")
)

// Pair is what a data folder and a journal say of each other.
type Pair struct {
	// hasNode: the data folder has an identity or logs. hasJournal: the journal has begun to create its files.
	hasNode, hasJournal bool
	data, journal       pairing
}

// pairing is the contents of a PairingFile.
type pairing struct {
	exists bool
	id     string
	// saves is the sequence of the folder's counters.File, or 0 without one.
	saves uint64
}

// Reader is the part of files.Files that ReadPair needs.
type Reader interface {
	List(folder string, done func([]env.FileInfo, error))
	Load(name string, position int64, length int, done func([]byte, error))
}

// ReadPair looks at a data folder and its journal, and changes nothing.
func ReadPair(disk Reader, done func(Pair, error)) {
	var p Pair
	fail := func(err error) { done(Pair{}, err) }
	readPairing(disk, "", &p.data, fail, func(names []string) {
		for _, name := range names {
			p.hasNode = p.hasNode || name == IdentityFile || name == GroupsFolder
		}
		readPairing(disk, JournalFolder, &p.journal, fail, func(names []string) {
			for _, name := range names {
				p.hasJournal = p.hasJournal || IsJournalFile(name)
			}
			done(p, nil)
		})
	})
}

// IsJournalFile reports whether a name in JournalFolder is that of a file with batches.
func IsJournalFile(name string) bool {
	_, err := strconv.Atoi(strings.TrimPrefix(name, JournalFolder))
	return err == nil
}

// readPairing reads a folder's PairingFile, if it has one, and passes on the names in the folder.
func readPairing(disk Reader, folder string, into *pairing, fail func(error), then func(names []string)) {
	file := folder + PairingFile
	disk.List(folder, func(entries []env.FileInfo, err error) {
		if err != nil {
			fail(err)
			return
		}
		var names []string
		for _, e := range entries {
			names = append(names, e.Name)
			if e.Name == file {
				*into = pairing{exists: true}
			}
		}
		if !into.exists {
			then(names)
			return
		}
		disk.Load(file, 0, maxIdentityBytes, func(data []byte, err error) {
			if err != nil {
				fail(fmt.Errorf("read %s: %w", file, err))
				return
			}
			into.id = string(bytes.TrimRight(data, "\x00"))
			if !slices.Contains(names, folder+counters.File) {
				then(names)
				return
			}
			readSaves(disk, folder+counters.File, into, fail, func() { then(names) })
		})
	})
}

func readSaves(disk Reader, file string, into *pairing, fail func(error), then func()) {
	disk.Load(file, 0, counters.FileBytes, func(data []byte, err error) {
		if err != nil {
			fail(fmt.Errorf("read %s: %w", file, err))
			return
		}
		into.saves = counters.Decode(data).Sequence
		then()
	})
}

// Check returns nil if the two belong together, or if both are new.
func (p Pair) Check() error {
	switch {
	case !p.hasJournal && p.hasNode:
		return ErrNoJournal
	case !p.hasJournal:
		return nil // whatever the files hold, a first start has left it
	case p.data.id == "" && !p.hasNode:
		return ErrNoData
	case p.data.id == "" && p.journal.id == "":
		return ErrUnpaired
	case p.data.id != p.journal.id:
		return ErrOtherJournal
	case p.journal.saves > 0 && p.journal.saves+1 < p.data.saves: // a journal that has just moved out has no file yet
		return ErrOldJournal
	case p.journal.saves > p.data.saves:
		return ErrOldData
	}
	return nil
}

// Renew gives both files a new id. Call it only while there is no journal, and create the journal in then.
func (p Pair) Renew(disk *files.Files, random io.Reader, fail func(error), then func()) {
	drawn := make([]byte, tokenBytes)
	_, _ = random.Read(drawn)
	id := fmt.Appendf(nil, "reprise pairing %x\n", drawn)

	write := func(name string, old pairing, then func()) {
		if old.exists {
			disk.Truncate(name, 0)
		} else {
			disk.Create(name, 0)
		}
		disk.WriteAt(name, 0, id)
		Sync(disk, name, fail, then)
	}
	writeBoth := func() {
		write(PairingFile, p.data, func() { write(journalPairingFile, p.journal, then) })
	}
	if p.journal.saves > 0 {
		// The counters of an earlier journal would make the data folder look old.
		disk.Truncate(JournalFolder+counters.File, 0)
		Sync(disk, JournalFolder+counters.File, fail, writeBoth)
		return
	}
	if !p.journal.exists {
		writeBoth()
		return
	}
	// Files of a journal may just have been removed. A power failure must not bring them back under the new id.
	Sync(disk, journalPairingFile, fail, writeBoth)
}

// checkPair refuses a journal of another data folder, and pairs a new node's folders.
func (s *start) checkPair(then func()) {
	if !s.cfg.Paired {
		then()
		return
	}
	ReadPair(s.Files, func(p Pair, err error) {
		if err == nil {
			err = p.Check()
		}
		switch {
		case err != nil:
			s.Fail(err)
		case p.hasJournal:
			then()
		case !s.cfg.mayBegin():
			s.Fail(ErrNoCluster)
		default:
			p.Renew(s.Files, s.Random, s.Fail, then)
		}
	})
}
