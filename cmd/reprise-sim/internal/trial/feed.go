package trial

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Limits of a feed. Every node of every running seed holds it in memory.
const (
	maxFeedBytes   = 16 << 20
	maxFeedRecords = 100_000
)

// feed is a file of records for a topic.
type feed struct {
	topic, file string
	// format is that of 'reprise produce', or "" if the file's name and contents choose it.
	format string
	// key, if not "", is the path of the field in each JSON value that becomes the record's key.
	key string
	// keySchema and valueSchema may be nil.
	keySchema, valueSchema *schema.Encoder

	records []simtest.FeedRecord
	// bytes is the size of their values.
	bytes int
}

// load reads the records.
func (f *feed) load() error {
	text, err := cli.ReadText(f.file, maxFeedBytes)
	if err != nil {
		return fmt.Errorf("the feed of %s: %w", f.topic, err)
	}
	if err := f.parse(text); err != nil {
		return fmt.Errorf("%s: %w", f.file, err)
	}
	return nil
}

func (f *feed) parse(text []byte) (err error) {
	if format := cmp.Or(f.format, formatOf(f.file, text)); format == "json" {
		err = f.parseJSON(text, f.format != "")
	} else {
		err = f.parseLines(text, format)
	}
	if err == nil && len(f.records) == 0 {
		return errors.New("it has no records")
	}
	return err
}

// add gives a record its key, encodes it, and appends it.
func (f *feed) add(r simtest.FeedRecord) (err error) {
	if len(f.records) == maxFeedRecords {
		return fmt.Errorf("the feed has more than %d records; a few hundred are enough", maxFeedRecords)
	}
	if f.key != "" {
		if r.Key = fieldOf(r.Value, f.key); r.Key == nil {
			return fmt.Errorf("record %d has no field %q for its key; its value is %.100q", len(f.records)+1, f.key, r.Value)
		}
	}
	if r.Key, err = f.keySchema.Encode(r.Key); err != nil {
		return fmt.Errorf("the key does not fit its schema: %w", err)
	}
	if r.Value, err = f.valueSchema.Encode(r.Value); err != nil {
		return fmt.Errorf("the value does not fit its schema: %w", err)
	}
	// A schema's defaults can make a record longer than its line.
	if f.bytes += len(r.Value); f.bytes > maxFeedBytes {
		return fmt.Errorf("the encoded values have more than %d MiB", maxFeedBytes>>20)
	}
	f.records = append(f.records, r)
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

func (f *feed) parseLines(text []byte, format string) error {
	input, err := recordtext.NewInput(format)
	if err != nil {
		return fmt.Errorf("the format %q: %w", format, err)
	}
	input.IsText = true
	for record, err := range input.Records(bytes.NewReader(text)) {
		if err != nil {
			return fmt.Errorf("%w; the format is '%s', and --feed-format sets another", err, format)
		}
		if err := f.add(simtest.FeedRecord{Record: record}); err != nil {
			return fmt.Errorf("line %d: %w", lineAfter(text, len(f.records)), err)
		}
	}
	return nil
}

// lineAfter returns the line of the record that follows so many others.
func lineAfter(text []byte, records int) (number int) {
	for line := range bytes.Lines(text) {
		if number++; len(bytes.TrimSpace(line)) > 0 {
			records--
		}
		if records < 0 {
			break
		}
	}
	return number
}

// String shows how the file was understood.
func (f *feed) String() string {
	first, key, value := f.records[0], "no key", "a null value"
	if first.Key != nil {
		key = "key " + excerpt(first.Key, 40, f.keySchema)
	}
	if first.Value != nil {
		value = "value " + excerpt(first.Value, 60, f.valueSchema)
	}
	return fmt.Sprintf("%s gets %s; the first has %s and %s", f.topic, count(len(f.records), "record"), key, value)
}

func excerpt(data []byte, runes int, encoder *schema.Encoder) string {
	if encoder == nil {
		return fmt.Sprintf("%#.*q", runes, data)
	}
	return fmt.Sprintf("%#.*q in %s", runes, encoder.Decode(data), encoder.Format)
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
