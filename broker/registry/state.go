package registry

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

// ID names a schema in serialized data.
type ID int32

// Version numbers the schemas of a subject, from 1.
type Version int32

// Latest stands for a subject's highest version.
const Latest Version = -1

// Reference says which version provides a name that a schema uses.
type Reference struct {
	Name    string  `json:"name"`
	Subject string  `json:"subject"`
	Version Version `json:"version"`
}

// Schema is what an id stands for. The slices of a state's schemas must not be changed.
type Schema struct {
	Type       language.Type // "" means Avro in an argument, and is never returned
	Text       string
	References []Reference
	// Metadata and RuleSet are JSON objects, or nil. Serializers interpret them.
	Metadata, RuleSet json.RawMessage
}

// Entry is one version of a subject.
type Entry struct {
	Subject string
	Version Version
	ID      ID
	GUID    string // names the schema in a record's header
	Deleted bool   // soft-deleted
	Schema
}

// Stats describes the size of a state. Soft-deleted things count.
type Stats struct {
	Subjects, Versions int
	Schemas            int   // ids in use
	Skipped            int   // records that Apply has not understood
	Bytes              int64 // the estimated memory of schemas, configs and the names of subjects
	HighestID          ID    // ever given
}

// State is what the records of the topic say. It is not safe for concurrent use, not even by queries,
// because they fill caches.
type State struct {
	subjects map[string][]*version // ascending, and never empty
	configs  map[string]Config     // by subject; "" is the whole registry
	modes    map[string]Mode       // likewise

	// An id has one schema, unless another registry has given it twice. The first one then counts.
	byID      map[ID][]*stored
	byGUID    map[string][]*stored
	byWords   map[uint64][]*stored // by hashWords of the text
	referrers map[key][]*stored    // by the version that they refer to

	spellings map[key][]string // of keys in the topic, other than ours
	nextSeq   int64            // above each "seq" of Redpanda so far
	stats     Stats
	parser    language.Parser
	cache     parseCache
}

type version struct {
	subject string
	number  Version
	deleted bool
	schema  *stored
}

// stored is a schema with its id. It stays in the state as long as a version uses it.
type stored struct {
	Schema
	id       ID
	guid     string
	uses     []*version
	identity *identity // nil until the schema has been parsed
	resolved *identity // that of State.Resolved, or nil until it is needed
}

// NewState returns the state of an empty topic. Real nodes pass format.Parser.
func NewState(parser language.Parser) *State {
	return &State{
		parser:    parser,
		subjects:  map[string][]*version{},
		configs:   map[string]Config{},
		modes:     map[string]Mode{},
		byID:      map[ID][]*stored{},
		byGUID:    map[string][]*stored{},
		byWords:   map[uint64][]*stored{},
		referrers: map[key][]*stored{},
		spellings: map[key][]string{},
	}
}

// Stats returns the state's size.
func (s *State) Stats() Stats {
	stats := s.stats
	stats.Subjects = len(s.subjects)
	stats.Schemas = len(s.byID)
	return stats
}

// find returns a version, even a soft-deleted one, or nil.
func (s *State) find(subject string, number Version) *version {
	i, found := s.position(subject, number)
	if !found {
		return nil
	}
	return s.subjects[subject][i]
}

func (s *State) position(subject string, number Version) (int, bool) {
	return slices.BinarySearchFunc(s.subjects[subject], number, func(v *version, number Version) int {
		return cmp.Compare(v.number, number)
	})
}

// put adds or replaces a version.
func (s *State) put(e Entry) {
	if old := s.find(e.Subject, e.Version); old != nil {
		if old.schema.id == e.ID && old.schema.equal(e.Schema) {
			old.deleted = e.Deleted
			return
		}
		s.remove(old)
	}
	v := &version{subject: e.Subject, number: e.Version, deleted: e.Deleted, schema: s.intern(e)}
	v.schema.uses = append(v.schema.uses, v)
	i, _ := s.position(v.subject, v.number)
	s.subjects[v.subject] = slices.Insert(s.subjects[v.subject], i, v)
	s.stats.Versions++
	s.stats.Bytes += int64(len(v.subject))
}

// intern returns the stored schema of an entry, which it adds if it is new.
func (s *State) intern(e Entry) *stored {
	for _, known := range s.byID[e.ID] {
		if known.equal(e.Schema) {
			return known
		}
	}
	added := &stored{Schema: e.Schema, id: e.ID, guid: e.GUID}
	words := hashWords(e.Text)
	s.byID[e.ID] = append(s.byID[e.ID], added)
	s.byGUID[e.GUID] = append(s.byGUID[e.GUID], added)
	s.byWords[words] = append(s.byWords[words], added)
	for _, r := range e.References {
		s.referrers[r.key()] = append(s.referrers[r.key()], added)
	}
	s.stats.Bytes += e.size()
	return added
}

func (s *State) remove(v *version) {
	unlist(s.subjects, v.subject, v)
	s.stats.Versions--
	s.stats.Bytes -= int64(len(v.subject))
	if len(s.referrers[versionKey(v.subject, v.number)]) > 0 {
		s.cache = parseCache{} // it may hold schemas that were parsed with this version
	}

	schema := v.schema
	schema.uses = without(schema.uses, v)
	if len(schema.uses) > 0 {
		return
	}
	unlist(s.byID, schema.id, schema)
	unlist(s.byGUID, schema.guid, schema)
	unlist(s.byWords, hashWords(schema.Text), schema)
	for _, r := range schema.References {
		unlist(s.referrers, r.key(), schema)
	}
	s.stats.Bytes -= schema.size()
}

// unlist removes an element from one list of an index, and the list if it is then empty.
func unlist[K, E comparable](index map[K][]E, k K, element E) {
	index[k] = without(index[k], element)
	if len(index[k]) == 0 {
		delete(index, k)
	}
}

func without[E comparable](list []E, element E) []E {
	if i := slices.Index(list, element); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	return list
}

func (v *version) entry() Entry {
	return Entry{
		Subject: v.subject, Version: v.number, Deleted: v.deleted,
		ID: v.schema.id, GUID: v.schema.guid, Schema: v.schema.Schema,
	}
}

func (v *version) isLive() bool { return !v.deleted }

func (r Reference) key() key { return versionKey(Unqualified(r.Subject), r.Version) }

// size estimates the memory of a stored schema.
func (c Schema) size() int64 {
	const (
		schemaBytes    = 512 // its struct, its identity, and its places in the indexes
		referenceBytes = 128 // its struct, and its place in State.referrers
	)
	size := schemaBytes + len(c.Text) + len(c.Metadata) + len(c.RuleSet)
	for _, r := range c.References {
		size += len(r.Name) + len(r.Subject) + referenceBytes
	}
	return int64(size)
}
