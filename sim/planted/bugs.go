package planted

import (
	"embed"
	"fmt"
	"strconv"
	"strings"
)

//go:embed bugs/*.txt
var lists embed.FS

// Bugs reads the planted bugs from all lists. The first lines of bugs/core.txt describe the format.
func Bugs() ([]Bug, error) {
	files, err := lists.ReadDir("bugs")
	if err != nil {
		return nil, err
	}
	var all []Bug
	for _, f := range files {
		text, err := lists.ReadFile("bugs/" + f.Name())
		if err != nil {
			return nil, err
		}
		bugs, err := parse(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s, %w", f.Name(), err)
		}
		all = append(all, bugs...)
	}
	return all, nil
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
		r.bugs = append(r.bugs, Bug{Name: rest})
		return nil
	case len(r.bugs) == 0:
		return fmt.Errorf("%q stands before the first bug", word)
	}
	b := &r.bugs[len(r.bugs)-1]
	var err error
	switch word {
	case "class":
		b.Class, err = strconv.Atoi(rest)
	case "loses":
		b.Loses = true
	case "workload", "scenario":
		if b.Plans != nil {
			return fmt.Errorf("%s has plans already", b.Name)
		}
		b.Plans = []string{"--" + word, rest}
	case "verdicts":
		b.Verdicts = strings.Fields(rest)
	case "why":
		b.Why = rest
	case "--":
		r.file = rest
	case "<<<":
		err = r.readEdit(b)
	default:
		err = fmt.Errorf("unknown word %q", word)
	}
	return err
}

// readEdit reads the code to be replaced and its replacement, and adds them to b.Edits.
func (r *reader) readEdit(b *Bug) error {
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
