package planted

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

func bugs(t *testing.T) []Bug {
	t.Helper()
	all, err := Bugs()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Every planted bug still fits the current code. A bug whose edit changes nothing would prove
// nothing.
func TestEditsApply(t *testing.T) {
	all := bugs(t)
	if len(all) < 16 {
		t.Errorf("%d bugs, and at least 16 are wanted", len(all))
	}
	for i := range all {
		b := &all[i]
		if b.Class < 1 || b.Why == "" || len(b.Verdicts) == 0 {
			t.Errorf("%s lacks its class, reason or verdicts", b.Name)
		}
		if _, err := b.Apply(root); err != nil {
			t.Error(err)
		}
		for _, e := range b.Edits {
			if e.Old == e.New || !strings.HasPrefix(e.File, "broker/") || strings.HasSuffix(e.File, "_test.go") {
				t.Errorf("%s: an edit of %s that plants nothing in the broker", b.Name, e.File)
			}
		}
	}
}

// An edit whose text does not occur, or occurs more than once, is an error.
func TestEditMustFit(t *testing.T) {
	for _, old := range []string{"no such text\n", "return\n"} {
		b := Bug{Name: "b", Edits: []Edit{{File: "broker/node.go", Old: old}}}
		if _, err := b.Apply(root); err == nil {
			t.Errorf("%q is replaced", old)
		}
	}
}

func TestListIsRead(t *testing.T) {
	const good = "== a\nclass 3\nloses\nworkload group\nverdicts x y\nwhy So.\n-- f.go\n<<<\n\told\n===\n>>>\n-- g.go\n<<<\no\n===\nn\n>>>\n"
	all, err := parse("# says\n\n" + good)
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	b := all[0]
	if b.Name != "a" || b.Class != 3 || !b.Loses || !slices.Equal(b.Plans, []string{"--workload", "group"}) || !slices.Equal(b.Verdicts, []string{"x", "y"}) || b.Why != "So." {
		t.Errorf("%+v", b)
	}
	if want := []Edit{{"f.go", "\told", ""}, {"g.go", "o", "n"}}; !slices.Equal(b.Edits, want) {
		t.Errorf("%+v", b.Edits)
	}
	other := strings.Replace(good, "workload group", "scenario leave", 1)
	if all, err := parse(other); err != nil || !slices.Equal(all[0].Plans, []string{"--scenario", "leave"}) {
		t.Error(all, err)
	}
	for _, bad := range []string{
		strings.Replace(good, "workload group\n", "workload group\nworkload log\n", 1),
		"class 3\n", strings.TrimSuffix(good, ">>>\n"), good + "nonsense\n", strings.Replace(good, "class 3", "class x", 1),
		strings.Replace(good, "-- f.go\n", "", 1), strings.Replace(good, "f.go", "../f.go", 1), "==\n",
	} {
		if _, err := parse(bad); err == nil {
			t.Errorf("read without an error:\n%s", bad)
		}
	}
}

// A list of one's own is read from a file or a folder, and String writes what is read.
func TestOwnList(t *testing.T) {
	var text strings.Builder
	for _, b := range bugs(t) {
		text.WriteString(b.String())
	}
	folder := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(folder, name)
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for _, name := range []string{write("mine.txt", text.String()), folder} {
		if read, err := Read(name); err != nil || !reflect.DeepEqual(read, bugs(t)) {
			t.Errorf("%s: other bugs are read than were written: %v", name, err)
		}
	}
	write("again.txt", text.String())
	for _, name := range []string{folder, write("idle", "== a\n"), write("huge", strings.Repeat("\n", maxListBytes+1)), "missing"} {
		if _, err := Read(name); err == nil {
			t.Errorf("%s is read without an error", name)
		}
	}
}
