package registry

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// These limits refuse changes. Apply ignores them, so that a larger topic loses nothing.
const (
	// MaxChangeBytes limits the records of one change, so that they fit into a batch under Kafka's
	// default max.message.bytes.
	MaxChangeBytes = 1_000_000
	// MaxSubjectBytes limits the name of a subject.
	MaxSubjectBytes = 1024
	// MaxSubjectVersions limits the versions of one subject, including soft-deleted ones.
	MaxSubjectVersions = 10_000
	// MaxEntries limits the sum of all versions, configs and modes.
	MaxEntries = 250_000
	// MaxStateBytes limits Stats.Bytes.
	MaxStateBytes = 256 << 20
)

// recordOverheadBytes is more than a batch adds to a key and its value.
const recordOverheadBytes = 32

// CheckSubject returns an error unless a subject may have this name.
func CheckSubject(subject string) error {
	switch {
	case len(subject) > MaxSubjectBytes:
		return Errorf(InvalidSubject, "The subject has %d bytes, and the limit is %d.", len(subject), MaxSubjectBytes)
	case subject == "", subject == "__GLOBAL", subject == "__EMPTY":
		return Errorf(InvalidSubject, "A subject must not be empty, __GLOBAL or __EMPTY.")
	case !utf8.ValidString(subject), strings.ContainsFunc(subject, unicode.IsControl):
		return Errorf(InvalidSubject, "The subject %q must be UTF-8 without control characters.", subject)
	case inContext(subject):
		return Errorf(InvalidSubject, "The subject '%s' names a context, and this registry has no contexts.", subject)
	}
	return nil
}

func inContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

// Unqualified returns a subject without the prefix that names the default context.
func Unqualified(subject string) string { return strings.TrimPrefix(subject, ":.:") }

// checkRoom returns an error unless the state may grow by the entry that these records add.
func (s *State) checkRoom(records []Record) error {
	const advice = "Delete unused subjects permanently."
	size := batchBytes(records)
	switch {
	case size > MaxChangeBytes:
		return Errorf(SchemaTooLarge, "The change takes %d bytes as JSON, and the limit is %d.", size, MaxChangeBytes)
	case s.stats.Versions+len(s.configs)+len(s.modes) >= MaxEntries:
		return Errorf(NotPermitted, "The registry is full, with %d versions, configs and modes. %s", MaxEntries, advice)
	case s.stats.Bytes+int64(size) > MaxStateBytes:
		return Errorf(NotPermitted, "The registry is full, with %d MiB of schemas. %s", MaxStateBytes>>20, advice)
	}
	return nil
}

func batchBytes(records []Record) int {
	size := 0
	for _, r := range records {
		size += len(r.Key) + len(r.Value) + recordOverheadBytes
	}
	return size
}
