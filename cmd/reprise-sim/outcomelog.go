package main

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// outcomeLog is the file from which a campaign resumes. Its lines are those of 'run --json'.
type outcomeLog struct{ file *os.File }

// openOutcomeLog opens the log of a range of seeds, and calls earlier with each outcome in it. The file's
// name has a hash of this program, because a seed that has passed in another build says nothing about this one.
func openOutcomeLog(folder string, first, last uint64, earlier func(*outcome)) (outcomeLog, error) {
	self, err := os.Executable()
	if err != nil {
		return outcomeLog{}, err
	}
	program, err := os.ReadFile(self)
	if err = errors.Join(err, os.MkdirAll(folder, 0o755)); err != nil {
		return outcomeLog{}, err
	}
	name := filepath.Join(folder, fmt.Sprintf("seeds-%d-%d-build-%.4x.jsonl", first, last, sha256.Sum256(program)))
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return outcomeLog{}, err
	}
	l := outcomeLog{file}
	if err := l.read(first, last, earlier); err != nil {
		l.close()
		return outcomeLog{}, fmt.Errorf("%s: %w", name, err)
	}
	return l, nil
}

// read cuts off a last line that a crash has torn. Its seed then runs again.
func (l outcomeLog) read(first, last uint64, earlier func(*outcome)) error {
	lines, size := bufio.NewReader(l.file), int64(0)
	for number := 1; ; number++ {
		line, err := lines.ReadBytes('\n')
		o := &outcome{}
		switch {
		case errors.Is(err, io.EOF):
			return os.Truncate(l.file.Name(), size)
		case err != nil:
			return err
		case json.Unmarshal(line, o) != nil || o.Verdict == "" || o.Seed < first || o.Seed > last:
			return fmt.Errorf("line %d is no outcome of these seeds; delete it to go on", number)
		}
		size += int64(len(line))
		earlier(o)
	}
}

func (l outcomeLog) add(o *outcome) error { return json.NewEncoder(l.file).Encode(o) }

func (l outcomeLog) close() { _ = l.file.Close() }
