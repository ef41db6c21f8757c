package planted

import (
	"embed"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

//go:embed bugs/*.txt
var lists embed.FS

// Bugs reads the planted bugs from all lists. The first lines of bugs/core.txt describe the format.
func Bugs() ([]Bug, error) { return readFolder(lists, "bugs") }

// Fixed is the folder of the real bugs, from the root of the project.
const Fixed = "sim/planted/fixed"

// Read reads bugs from a list in the same format, or from all lists (*.txt) in a folder.
func Read(name string) ([]Bug, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return readFolder(os.DirFS(name), ".")
	}
	return readLists(os.DirFS(filepath.Dir(name)), filepath.Base(name))
}

func readFolder(files fs.FS, folder string) ([]Bug, error) {
	names, err := fs.Glob(files, path.Join(folder, "*.txt"))
	if err != nil {
		return nil, err
	}
	return readLists(files, names...)
}

func readLists(files fs.FS, names ...string) ([]Bug, error) {
	var all []Bug
	for _, name := range names {
		bugs, err := readList(files, name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, b := range bugs {
			if slices.ContainsFunc(all, func(other Bug) bool { return other.Name == b.Name }) {
				return nil, fmt.Errorf("%s: there are two bugs of the name %s", name, b.Name)
			}
			if len(b.Edits) == 0 {
				return nil, fmt.Errorf("%s: %s has no edit", name, b.Name)
			}
			all = append(all, b)
		}
	}
	return all, nil
}

// maxListBytes limits the size of one list.
const maxListBytes = 4 << 20

func readList(files fs.FS, name string) ([]Bug, error) {
	f, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxListBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxListBytes {
		return nil, fmt.Errorf("a list has at most %d MiB", maxListBytes>>20)
	}
	return parse(strings.ReplaceAll(string(text), "\r\n", "\n"))
}

// String returns the bug as an entry of a list.
func (b *Bug) String() string {
	lines := []string{"== " + b.Name}
	if b.Class != 0 {
		lines = append(lines, fmt.Sprint("class ", b.Class))
	}
	if b.Loses {
		lines = append(lines, "loses")
	}
	for flag := range slices.Chunk(b.Plans, 2) {
		lines = append(lines, strings.TrimPrefix(strings.Join(flag, " "), "--"))
	}
	if b.Verdicts != nil {
		lines = append(lines, "verdicts "+strings.Join(b.Verdicts, " "))
	}
	if b.Rare {
		lines = append(lines, "rare")
	}
	if b.Missed != "" {
		lines = append(lines, "missed "+b.Missed)
	}
	if b.Test != (Test{}) {
		lines = append(lines, "test "+b.Test.Package+" "+b.Test.Name)
	}
	lines = append(lines, "why "+b.Why)
	for _, e := range b.Edits {
		lines = append(lines, "-- "+e.File, "<<<", e.Old, "===", e.New, ">>>")
	}
	return strings.Join(lines, "\n") + "\n"
}

func parse(text string) ([]Bug, error) {
	r := &reader{lines: strings.Split(text, "\n")}
	for r.at < len(r.lines) {
		if err := r.readLine(); err != nil {
			return nil, fmt.Errorf("line %d: %w", r.at, err)
		}
	}
	return r.bugs, nil
}

// reader parses one file of bug definitions (bugs/*.txt), line by line.
type reader struct {
	lines []string
	at    int // index of the next line to read
	bugs  []Bug
	file  string // the source file that the next edit applies to
}

func (r *reader) readLine() error {
	word, rest, _ := strings.Cut(r.lines[r.at], " ")
	r.at++
	switch {
	case word == "" || strings.HasPrefix(word, "#"):
		return nil
	case word == "==":
		if rest == "" || strings.ContainsAny(rest, "/\x00") {
			return fmt.Errorf("%q is no name for a bug", rest)
		}
		r.bugs, r.file = append(r.bugs, Bug{Name: rest}), ""
		return nil
	case len(r.bugs) == 0:
		return fmt.Errorf("%.40q stands before the first bug", word)
	}
	b := &r.bugs[len(r.bugs)-1]
	var err error
	switch word {
	case "class":
		b.Class, err = strconv.Atoi(rest)
	case "loses":
		b.Loses = true
	case "workload", "scenario":
		if slices.Contains(b.Plans, "--"+word) {
			return fmt.Errorf("%s has a %s already", b.Name, word)
		}
		b.Plans = append(b.Plans, "--"+word, rest)
	case "verdicts":
		b.Verdicts = strings.Fields(rest)
	case "test":
		if b.Test.Package, b.Test.Name, _ = strings.Cut(rest, " "); !strings.HasPrefix(rest, "./") || b.Test.Name == "" {
			return fmt.Errorf("test %.80q: give a package and a name, as in \"test ./broker TestProduce\"", rest)
		}
	case "rare":
		b.Rare = true
	case "missed":
		b.Missed = rest
	case "why":
		b.Why = rest
	case "--":
		r.file = rest
	case "<<<":
		err = r.readEdit(b)
	default:
		err = fmt.Errorf("unknown word %.40q", word)
	}
	return err
}

// readEdit reads the code to be replaced and its replacement, and adds them to b.Edits.
func (r *reader) readEdit(b *Bug) error {
	if !fs.ValidPath(r.file) || path.Ext(r.file) != ".go" {
		return fmt.Errorf("an edit needs a line \"-- FILE\" before it, with the path of a Go file from the project's root, not %q", r.file)
	}
	before, err := r.readUntil("===")
	if err != nil {
		return err
	}
	after, err := r.readUntil(">>>")
	b.Edits = append(b.Edits, Edit{File: r.file, Old: before, New: after})
	return err
}

// readUntil returns the lines before the next line that is equal to mark. The returned text does
// not end with a newline, so that an edit can replace a part of a line.
func (r *reader) readUntil(mark string) (string, error) {
	from := r.at
	for r.at < len(r.lines) {
		r.at++
		if r.lines[r.at-1] == mark {
			return strings.Join(r.lines[from:r.at-1], "\n"), nil
		}
	}
	return "", fmt.Errorf("no %q ends what begins in line %d", mark, from)
}
