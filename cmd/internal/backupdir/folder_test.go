//go:build unix

package backupdir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Fatalf("got %v, want an error with %q", err, part)
	}
}

func batchAt(t testing.TB, offset api.Offset, value string) []byte {
	data, err := batch.Encode([]batch.Record{{Value: []byte(value)}}, batch.NoProducer, batch.Plain{})
	must(t, err)
	batch.SetBaseOffset(data, offset)
	return data
}

// writeTopic writes two files that differ only in their values.
func writeTopic(t testing.TB, w *Writer) *Manifest {
	topic := Topic{Name: "../t", Replicas: 1}
	for _, value := range []string{"a", "b"} {
		f, err := w.NewFile()
		must(t, err)
		must(t, errors.Join(f.Add(batchAt(t, 1, value)), f.Add(batchAt(t, 4, value)), f.Add(batchAt(t, 8, value)), f.Finish()))
		topic.Partitions = append(topic.Partitions, Partition{Start: 2, End: 10, Files: []File{f.File}})
	}
	return &Manifest{Cluster: "c", Topics: []Topic{topic}, Groups: []Group{{Name: "g", Offsets: []Offset{{Topic: "../t", Offset: 10}}}}}
}

func writer(t testing.TB, path string) *Writer {
	w, err := OpenWriter(path, "c")
	must(t, err)
	t.Cleanup(w.Close)
	return w
}

func example(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "new", "backup")
	w := writer(t, path)
	defer w.Close()
	must(t, w.Commit(writeTopic(t, w)))
	return path
}

func verify(t *testing.T, path string) error {
	b, err := Open(path)
	if err != nil {
		return err
	}
	defer b.Close()
	return b.Verify(t.Context(), b.Topics)
}

func TestEveryChangeIsRefusedByName(t *testing.T) {
	path := example(t)
	for _, name := range []string{manifestName, recordName(1)} {
		name = filepath.Join(path, name)
		good, err := os.ReadFile(name)
		must(t, err)
		other, err := os.ReadFile(filepath.Join(path, recordName(2)))
		must(t, err)
		changed := [][]byte{other, append(slices.Clone(good), '\n')}
		for i := range good {
			flipped := slices.Clone(good)
			flipped[i] ^= 1 << (i % 8)
			changed = append(changed, flipped, good[:i])
		}
		for _, data := range changed {
			must(t, errors.Join(os.Remove(name), os.WriteFile(name, data, fileMode)))
			wantError(t, verify(t, path), name)
		}
		must(t, os.Remove(name))
		wantError(t, verify(t, path), name)
		must(t, syscall.Mkfifo(name, fileMode))
		wantError(t, verify(t, path), name)
		must(t, errors.Join(os.Remove(name), os.WriteFile(name, good, fileMode), verify(t, path)))
	}
}

func TestNewerVersionIsRefused(t *testing.T) {
	path := example(t)
	must(t, os.WriteFile(filepath.Join(path, manifestName), []byte("reprise backup manifest 99\n"), fileMode))
	if _, err := OpenWriter(path, "c"); !errors.Is(err, ErrVersion) || !errors.Is(verify(t, path), ErrVersion) {
		t.Errorf("writing: %v; reading: %v", err, verify(t, path))
	}
}

// The folder in testdata is from the first release with backups. It must never be rewritten.
func TestVersion1Opens(t *testing.T) {
	b, err := Open("testdata/version1")
	must(t, err)
	defer b.Close()
	var ends []api.Offset
	must(t, b.Read(b.Topic("orders").Partitions[0], 1, func(data []byte) error {
		ends = append(ends, batch.End(data))
		return nil
	}))
	if !slices.Equal(ends, []api.Offset{2, 3}) {
		t.Errorf("the batches end at %v", ends)
	}
	stored, err := b.root.ReadFile(manifestName)
	must(t, err)
	if again, err := encode(manifestName, b.Manifest); !bytes.Equal(again, stored) {
		t.Errorf("the manifest is read as %s, %v", again, err)
	}
}

func TestUnfinishedRuns(t *testing.T) {
	first := t.TempDir()
	for path, want := range map[string]error{first: ErrIncomplete, example(t): nil} {
		w := writer(t, path)
		_, err := w.Checkpoint(writeTopic(t, w))
		must(t, err)
		writeTopic(t, w)
		must(t, os.WriteFile(w.path(draftName), []byte("torn"), fileMode))
		w.Close()
		writer(t, path).Close()
		if err := verify(t, path); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		w = writer(t, path)
		must(t, w.Commit(w.Latest))
		w.Close()
		must(t, verify(t, path))
		if files, _ := os.ReadDir(w.path(recordsName)); len(files) != 2 {
			t.Errorf("the record files are %v", files)
		}
	}
}

func TestWriterRefusesOtherFolders(t *testing.T) {
	path := example(t)
	_, err := OpenWriter(path, "d")
	wantError(t, err, `cluster "c"`)
	_, err = OpenWriter(filepath.Dir(path), "c")
	wantError(t, err, `contains "backup"`)
	must(t, os.Remove(filepath.Join(path, manifestName)))
	_, err = OpenWriter(path, "c")
	wantError(t, err, `contains "records"`)
}

func TestLitterIsLeftAlone(t *testing.T) {
	path := t.TempDir()
	must(t, errors.Join(os.Mkdir(filepath.Join(path, "lost+found"), folderMode), os.WriteFile(filepath.Join(path, ".DS_Store"), nil, fileMode)))
	w := writer(t, path)
	must(t, w.root.WriteFile("records/7.batches", nil, fileMode))
	must(t, w.Commit(writeTopic(t, w)))
	if !w.has("records/7.batches") || !w.has(".DS_Store") {
		t.Error("a foreign file is gone")
	}
}

func TestWriterExcludesOthers(t *testing.T) {
	path := example(t)
	w := writer(t, path)
	_, second := OpenWriter(path, "c")
	reader := verify(t, path)
	w.Close()
	b, err := Open(path)
	must(t, err)
	defer b.Close()
	must(t, verify(t, path))
	_, third := OpenWriter(path, "c")
	for _, err := range []error{second, reader, third} {
		wantError(t, err, ErrInUse.Error())
	}
}

func TestOnlyTheOwnerMayRead(t *testing.T) {
	must(t, filepath.Walk(example(t), func(name string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&0o077 != 0 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
		return err
	}))
}

func FuzzManifest(f *testing.F) {
	data, err := os.ReadFile("testdata/version1/manifest")
	must(f, err)
	f.Add(data[:len(data)-len(trailer(nil))])
	f.Add([]byte(version5))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := decode(manifestName, slices.Concat(data, trailer(data)))
		if err != nil {
			return
		}
		for _, topic := range m.Topics {
			if m.Topic(topic.Name) == nil {
				t.Errorf("topic %q is not found", topic.Name)
			}
		}
	})
}

func FuzzRecordFile(f *testing.F) {
	f.Add(slices.Concat(batchAt(f, 1, "a"), batchAt(f, 5, "b")))
	f.Fuzz(func(t *testing.T, data []byte) {
		at := api.Offset(0)
		s := scanner{visit: func(data []byte) error {
			if info, err := batch.Parse(data); err != nil || info.BaseOffset < at {
				t.Errorf("after offset %d comes %+v, %v", at, info, err)
			}
			at = batch.End(data)
			return nil
		}}
		_ = s.scan(bytes.NewReader(data), File{Bytes: int64(len(data))})
	})
}

func TestVersion2IsWrittenAsItWasRead(t *testing.T) {
	want, err := os.ReadFile("testdata/version2/manifest")
	must(t, err)
	m, err := decode(manifestName, want)
	must(t, err)
	if got, err := encode(manifestName, m); string(got) != string(want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
