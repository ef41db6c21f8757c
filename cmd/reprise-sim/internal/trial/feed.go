package trial

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Limits of a feed. Every node of every running seed holds it in memory.
const (
	maxFeedBytes   = 16 << 20
	maxFeedRecords = 100_000
)

var errLongFeed = fmt.Errorf("it has more than %d records; a few hundred are enough", maxFeedRecords)

// feed is a file of records for a topic.
type feed struct {
	topic, file string
	// format is that of 'reprise produce', or "" if the file's name and contents choose it.
	format string
	// key, if not "", is the path of the field in each JSON value that becomes the record's key.
	key     string
	records []simtest.FeedRecord
}

// load reads the records.
func (f *feed) load() error {
	text, err := readText(f.file, maxFeedBytes)
	if err != nil {
		return fmt.Errorf("the feed of %s: %w", f.topic, err)
	}
	if err := f.parse(text); err != nil {
		return fmt.Errorf("%s: %w", f.file, err)
	}
	return nil
}

// readText returns a file unpacked, in UTF-8, and with "\n" at the ends of its lines.
func readText(name string, limit int) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(textfile.Unpack(file)), int64(limit)+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(text) > limit {
		return nil, fmt.Errorf("%s has more than %d MiB", name, limit>>20)
	}
	end := "\r\n"
	if !bytes.Contains(text, []byte("\n")) {
		end = "\r"
	}
	text = bytes.ReplaceAll(text, []byte(end), []byte("\n"))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if err := textfile.Check(line); err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, number, err)
		}
	}
	return text, nil
}

func (f *feed) parse(text []byte) (err error) {
	if format := cmp.Or(f.format, formatOf(f.file, text)); format == "json" {
		f.records, err = parseJSON(text, f.format != "")
	} else {
		f.records, err = parseLines(text, format)
	}
	switch {
	case err != nil:
		return err
	case len(f.records) == 0:
		return errors.New("it has no records")
	case f.key == "":
		return nil
	}
	for i := range f.records {
		r := &f.records[i]
		if r.Key = fieldOf(r.Value, f.key); r.Key == nil {
			return fmt.Errorf("record %d has no field %q for its key; its value is %.100q", i+1, f.key, r.Value)
		}
	}
	return nil
}

// formatOf chooses the format of a file by its extension, or else by its first line.
func formatOf(name string, text []byte) string {
	switch filepath.Ext(strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), ".gz"), ".zst")) {
	case ".json", ".jsonl", ".ndjson":
		return "json"
	case ".tsv":
		return `%k\t%v`
	}
	if first, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n")); objectOf(first).isRecord() {
		return "json"
	}
	return "%v"
}

func parseLines(text []byte, format string) (records []simtest.FeedRecord, err error) {
	input, err := recordtext.NewInput(format)
	if err != nil {
		return nil, fmt.Errorf("the format %q: %w", format, err)
	}
	input.IsText = true
	for record, err := range input.Records(bytes.NewReader(text)) {
		if err != nil {
			return nil, fmt.Errorf("%w; the format is '%s', and --feed-format sets another", err, format)
		}
		if records = append(records, simtest.FeedRecord{Record: record}); len(records) > maxFeedRecords {
			return nil, errLongFeed
		}
	}
	return records, nil
}

// String shows how the file was understood.
func (f *feed) String() string {
	first, key, value := f.records[0], "no key", "a null value"
	if first.Key != nil {
		key = fmt.Sprintf("key %#.40q", first.Key)
	}
	if first.Value != nil {
		value = fmt.Sprintf("value %#.60q", first.Value)
	}
	return fmt.Sprintf("%s gets %s; the first has %s and %s", f.topic, count(len(f.records), "record"), key, value)
}

// partitions returns how many partitions the records need that name theirs.
func (f *feed) partitions() (n int) {
	for _, r := range f.records {
		if r.Partition != nil {
			n = max(n, int(*r.Partition)+1)
		}
	}
	return n
}
