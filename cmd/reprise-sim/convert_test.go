package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// A run's saved history does not change when it is converted to EDN and back.
func TestConvertBack(t *testing.T) {
	folder := t.TempDir()
	first, middle, last := filepath.Join(folder, "a.jsonl"), filepath.Join(folder, "b.edn"), filepath.Join(folder, "c.jsonl")
	if code, _, stderr := call("inspect", "--workload", "mixed", "--seed", "3", "--out", first); code != 0 {
		t.Fatalf("exit %d, %s", code, stderr)
	}
	for _, files := range [][]string{{first, middle}, {middle, last}} {
		if code, _, stderr := call("convert", files[0], files[1]); code != 0 || stderr != "" {
			t.Fatalf("exit %d, %s", code, stderr)
		}
	}
	if !bytes.Equal(contents(t, first), contents(t, last)) {
		t.Error("the history is not the same")
	}
}

func contents(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// clean is a history as Jepsen writes it, with nothing wrong in it.
const clean = `
#jepsen.history.Op{:index 0, :time 10, :type :invoke, :process 0, :f :assign, :value [0 1]}
#jepsen.history.Op{:index 1, :time 20, :type :ok, :process 0, :f :assign, :value [0 1]}
#jepsen.history.Op{:index 2, :time 30, :type :invoke, :process 1, :f :send, :value [[:send 0 1]]}
#jepsen.history.Op{:index 3, :time 40, :type :ok, :process 1, :f :send, :value [[:send 0 [0 1]]]}
#jepsen.history.Op{:index 4, :time 50, :type :invoke, :process 1, :f :txn, :value [[:send 0 2] [:send 1 1] [:send 0 3]]}
#jepsen.history.Op{:index 5, :time 60, :type :ok, :process 1, :f :txn, :value [[:send 0 [1 2]] [:send 1 [0 1]] [:send 0 [2 3]]]}
#jepsen.history.Op{:index 6, :time 70, :type :invoke, :process 0, :f :poll, :value [[:poll]]}
#jepsen.history.Op{:index 7, :time 80, :type :ok, :process 0, :f :poll, :value [[:poll {0 [[0 1] [1 2]]}]]}
#jepsen.history.Op{:index 8, :time 90, :type :invoke, :process 2, :f :send, :value [[:send 0 4]]}
#jepsen.history.Op{:index 9, :time 100, :type :fail, :process 2, :f :send, :value [[:send 0 4]], :error :not-leader}
#jepsen.history.Op{:index 10, :time 110, :type :invoke, :process 2, :f :send, :value [[:send 0 5]]}
#jepsen.history.Op{:index 11, :time 120, :type :ok, :process 2, :f :send, :value [[:send 0 [4 5]]]}
#jepsen.history.Op{:index 12, :time 130, :type :invoke, :process 0, :f :poll, :value [[:poll]]}
#jepsen.history.Op{:index 13, :time 140, :type :ok, :process 0, :f :poll, :value [[:poll {0 [[2 3] [4 5]]}]]}
#jepsen.history.Op{:index 14, :time 150, :type :invoke, :process 3, :f :assign, :value (0 1), :seek-to-beginning? true}
#jepsen.history.Op{:index 15, :time 160, :type :ok, :process 3, :f :assign, :value (0 1), :seek-to-beginning? true}
#jepsen.history.Op{:index 16, :time 170, :type :invoke, :process 3, :f :poll, :value [[:poll]]}
#jepsen.history.Op{:index 17, :time 180, :type :ok, :process 3, :f :poll, :value [[:poll {0 [[0 1] [1 2] [2 3] [4 5]], 1 [[0 1]]}]]}
`

// A clean Jepsen history passes. If a record is lost, for example, the verdict says lost-write.
func TestCheckJepsen(t *testing.T) {
	for _, c := range []struct{ what, old, new, verdict string }{
		{"clean", "", "", "Verdict: pass"},
		{"a record is lost", "[0 1] [1 2]", "[0 1]", "lost-write"},
		{"a record is read by nobody", ", 1 [[0 1]]", "", "unseen"},
		{"a record is at two offsets", "[4 5]]}]]", "[4 5] [5 3]]}]]", "duplicate"},
		{"two records changed places", "[[0 1] [1 2] [2 3]", "[[0 2] [1 1] [2 3]", "swapped"},
		{"a poll gives records in the wrong order", "[[0 1] [1 2] [2 3]", "[[1 2] [0 1] [2 3]", "int-nonmonotonic-poll"},
		{"a poll leaves a record out", "[[0 1] [1 2] [2 3]", "[[0 1] [2 3]", "int-poll-skip"},
		{"a client leaves a record out", "[[2 3] [4 5]]", "[[4 5]]", "poll-skip"},
		{"a client reads a record again", "[[2 3] [4 5]]", "[[1 2] [2 3] [4 5]]", "nonmonotonic-poll"},
		{"a failed send is in the log", "[2 3] [4 5]", "[2 3] [3 4] [4 5]", "G1a"},
		{"nobody sent a record", "[2 3] [4 5]", "[2 3] [3 9] [4 5]", "phantom"},
		{"a transaction's sends changed places", "[[:send 0 [1 2]] [:send 1 [0 1]] [:send 0 [2 3]]]", "[[:send 0 [2 2]] [:send 1 [0 1]] [:send 0 [1 3]]]", "swapped"},
	} {
		name := filepath.Join(t.TempDir(), "history.edn")
		if err := os.WriteFile(name, []byte(strings.ReplaceAll(clean, c.old, c.new)), 0o600); err != nil {
			t.Fatal(err)
		}
		if code, stdout, stderr := call("check", name); !strings.Contains(stdout, c.verdict) || (code == 0) != (c.what == "clean") {
			t.Errorf("%s: exit %d, %s%s; want %s", c.what, code, stdout, stderr, c.verdict)
		}
	}
}

func TestConvertUsage(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "history.edn")
	if err := os.WriteFile(name, []byte(clean+"{:index"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]struct {
		code int
		says string
	}{
		"convert x":                         {cli.Usage, "takes IN and OUT"},
		"convert --to xml " + name + " -":   {cli.Usage, "should be edn or jsonl"},
		"convert " + folder + "/none.edn -": {cli.Failed, "no such file"},
		"convert " + name + " -":            {cli.Failed, "history.edn: malformed history: invalid EDN: line 20: the file ends inside a form"},
	} {
		if code, _, stderr := call(strings.Fields(args)...); code != want.code || !strings.Contains(stderr, want.says) {
			t.Errorf("%s: exit %d, %s; want exit %d and %q", args, code, stderr, want.code, want.says)
		}
	}
}
