package segment

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// mend repairs a file from a copy, in pieces of the given size. It returns the error of the first
// piece that is refused.
func mend(d *disktest.Disk, file DamagedFile, copied []byte, piece int) error {
	var m *Repair
	NewRepair(logOn(d), file, func(begun *Repair, _ error) { m = begun })
	d.Run()
	for {
		position, length, more := m.Next(piece)
		if !more {
			break
		}
		if position >= int64(len(copied)) {
			return ErrGone
		}
		if err := m.Write(copied[position:min(position+int64(length), int64(len(copied)))]); err != nil {
			return err
		}
	}
	err := errors.New("not finished")
	m.Finish(func(_ DamagedFile, _ api.Index, e error) { err = e })
	d.Run()
	return err
}

// A good copy repairs a file, whatever was wrong with the file. If any byte of the copy has
// changed, the repair refuses the copy, and does not write the wrong byte.
func TestRepair(t *testing.T) {
	whole, _ := smallLog(t)
	for _, name := range slices.Sorted(maps.Keys(whole)) {
		index, _ := parseName(folder, name)
		good := whole[name]
		file := DamagedFile{File: File{index, int64(len(good))}}
		bad := bytes.Repeat([]byte{0xa5}, len(good))
		spoilt := func() *disktest.Disk {
			files := maps.Clone(whole)
			files[name] = bytes.Clone(bad)
			return disktest.Of(files)
		}
		for _, piece := range []int{1, 7, 60, len(good)} {
			d := spoilt()
			if err := mend(d, file, good, piece); err != nil || !bytes.Equal(d.Snapshot()[name], good) {
				t.Fatalf("%s in pieces of %d: %v", name, piece, err)
			}
		}
		for i := range good {
			d := spoilt()
			copied := bytes.Clone(good)
			copied[i] ^= 4
			if err := mend(d, file, copied, len(good)); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s with byte %d changed: %v", name, i, err)
			}
			for k, b := range d.Snapshot()[name] {
				if b != bad[k] && b != good[k] {
					t.Fatalf("%s: byte %d of a bad copy was written", name, k)
				}
			}
		}
	}
}

// A repair refuses a copy of another file of the same log. It also refuses a copy if the expected
// file length falls in the middle of a frame.
func TestMendFromAnotherFile(t *testing.T) {
	whole, _ := smallLog(t)
	names := slices.Sorted(maps.Keys(whole))
	index, _ := parseName(folder, names[0])
	good := whole[names[0]]
	for _, test := range []struct {
		what   string
		length int
		copied []byte
	}{
		{"another file", len(whole[names[1]]), whole[names[1]]},
		{"a file that ends in a frame", len(good) - 1, good},
	} {
		if err := mend(disktest.Of(whole), DamagedFile{File: File{index, int64(test.length)}}, test.copied, len(good)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", test.what, err)
		}
	}
}

// olderFiles returns all files of a log except the newest.
func olderFiles(whole map[string][]byte) (list []DamagedFile) {
	names := slices.Sorted(maps.Keys(whole))
	for i, name := range names[:len(names)-1] {
		index, _ := parseName(folder, name)
		next, _ := parseName(folder, names[i+1])
		list = append(list, DamagedFile{Segment: index, Last: next})
	}
	return list
}

// The repair of an older file stops at the last entry before the next segment. The test starts from
// a missing, empty, truncated or overlong file, and the peer's copy has extra bytes at its end.
func TestMendToWhereTheNextBegins(t *testing.T) {
	whole, _ := smallLog(t)
	for _, file := range olderFiles(whole) {
		name := file.Name(folder)
		good := whole[name]
		for what, bad := range map[string][]byte{
			"not there": nil, "empty": {}, "cut": good[:len(good)/2], "longer": append(bytes.Clone(good), 1, 2, 3),
		} {
			for _, piece := range []int{1, 60, 1 << 20} {
				files := maps.Clone(whole)
				delete(files, name)
				if bad != nil {
					files[name] = bad
				}
				d := disktest.Of(files)
				copied := append(bytes.Clone(good), "and what a peer has too much"...)
				if err := mend(d, file, copied, piece); err != nil || !bytes.Equal(d.Snapshot()[name], good) {
					t.Errorf("%s is %s, mended in pieces of %d: %v", name, what, piece, err)
				}
				d.Crash()
				if !bytes.Equal(d.Snapshot()[name], good) {
					t.Errorf("%s, which was %s, is not whole after a crash", name, what)
				}
			}
		}
		d := disktest.Of(whole)
		if err := mend(d, file, good[:len(good)-1], 1<<20); err == nil {
			t.Errorf("%s is taken for whole without its last byte", name)
		}
	}
}

// CheckFile and the scrub find a file that is too long, or that lacks its last frame.
func TestWrongLengthIsFound(t *testing.T) {
	whole, synced := smallLog(t)
	for _, file := range olderFiles(whole) {
		name := file.Name(folder)
		raw := frames(t, whole[name])
		for what, bad := range map[string][]byte{
			"early": whole[name][:len(whole[name])-len(raw[len(raw)-1])], "late": append(bytes.Clone(whole[name]), 0),
		} {
			files := maps.Clone(whole)
			files[name] = bad
			d := disktest.Of(files)
			CheckFile(logOn(d), file, func(_ DamagedFile, _ api.Index, ok bool) {
				if ok {
					t.Errorf("Check says that %s is whole, and it ends too %s", name, what)
				}
			})
			d.Run()
			if file.Segment >= synced.Segment {
				continue // no need for Scrub here: Open itself checks these newer files in full
			}
			s, _ := opened(t, d, synced)
			found := false
			s.OnDamage(func(at api.Index) { found = found || at == file.Segment })
			for range 20 {
				s.Scrub(100)
				d.Run()
			}
			if !found {
				t.Errorf("%s ends too %s, and the scrub goes by", name, what)
			}
			if broken, _ := s.FileToRepair(file.Segment); mend(d, broken, whole[name], 1<<20) != nil {
				t.Errorf("%s, which ended too %s, is not mended", name, what)
			} else {
				broken.Length = int64(len(whole[name]))
				s.Repaired(broken)
			}
			found = false
			for range 20 {
				s.Scrub(100)
				d.Run()
			}
			rightOrDamaged(t, d, s)
			if found || s.Manifest()[0].Length != int64(len(whole[s.segments[0].name])) {
				t.Errorf("%s ended too %s, is mended, and not taken for whole", name, what)
			}
		}
	}
}

// A log whose oldest files are missing still opens. Store.Missing returns the newest of those
// files. Once that file is repaired, Store.Prepend adds it to the log.
func TestOldestFilesMissing(t *testing.T) {
	whole, synced := smallLog(t)
	less := maps.Clone(whole)
	var missing []DamagedFile
	for _, file := range olderFiles(whole) {
		if file.Segment < synced.Segment {
			missing = append(missing, file)
			delete(less, file.Name(folder))
		}
	}
	if len(missing) != 2 {
		t.Fatalf("%d files are taken away", len(missing))
	}
	d := disktest.Of(less)
	s, _ := opened(t, d, synced)
	if _, lacks := s.Missing(Keep{Offset: s.Start()}); lacks {
		t.Error("a log that reaches down to where it must lacks a file")
	}
	for i := len(missing) - 1; i >= 0; i-- {
		file, lacks := s.Missing(Keep{Offset: 0})
		if !lacks || file != missing[i] {
			t.Fatalf("missing is %v, %t; want %v", file, lacks, missing[i])
		}
		good := whole[file.Name(folder)]
		if err := mend(d, file, good, 1<<20); err != nil {
			t.Fatal(err)
		}
		file.Length = int64(len(good))
		taken := false
		s.Prepend(file, func(ok bool) { taken = ok })
		d.Run()
		if !taken {
			t.Fatalf("segment %d is not taken in", file.Segment)
		}
	}
	if _, lacks := s.Missing(Keep{Offset: 0}); lacks || s.First() != 1 || s.Start() != 0 {
		t.Errorf("the log begins at entry %d, offset %d", s.First(), s.Start())
	}
	rightOrDamaged(t, d, s)
	other, _ := opened(t, disktest.Of(whole), synced)
	if !slices.Equal(s.terms, other.terms) || !slices.Equal(s.Manifest(), other.Manifest()) {
		t.Errorf("terms %v, files %v; want %v, %v", s.terms, s.Manifest(), other.terms, other.Manifest())
	}
}

// CheckFile and the scrub find every changed byte of a log.
func TestCheckAndScrub(t *testing.T) {
	whole, synced := smallLog(t)
	for _, name := range slices.Sorted(maps.Keys(whole)) {
		index, _ := parseName(folder, name)
		for i := range whole[name] {
			files := maps.Clone(whole)
			files[name] = bytes.Clone(whole[name])
			files[name][i] ^= 1
			d := disktest.Of(files)
			CheckFile(logOn(d), DamagedFile{File: File{index, int64(len(whole[name]))}}, func(_ DamagedFile, _ api.Index, ok bool) {
				if ok {
					t.Errorf("byte %d of %s is changed, and Check says that it is whole", i, name)
				}
			})
			d.Run()
			d = disktest.Of(whole)
			s, _ := opened(t, d, synced)
			found := false
			s.OnDamage(func(at api.Index) { found = found || at == index })
			d.Files.WriteAt(name, int64(i), files[name][i:i+1])
			for range 20 {
				s.Scrub(100)
				d.Run()
			}
			if !found {
				t.Errorf("byte %d of %s is changed, and the scrub goes by", i, name)
			}
		}
	}
}
