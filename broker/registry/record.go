package registry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf16"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// Topic holds the registry's records.
const Topic = "_schemas"

// Record is a record of the topic. A nil Value is a tombstone.
type Record struct {
	Key, Value []byte
}

const (
	keySchema        = "SCHEMA"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyNoop          = "NOOP"
	keyContext       = "CONTEXT"
)

// key is the meaning of a record's key.
type key struct {
	Type    string  `json:"keytype"`
	Subject string  `json:"subject"` // "" is null
	Version Version `json:"version"` // 0 unless Type is keySchema
}

var highestIDKey = key{Type: keyNoop, Subject: "__reprise_highest_id"}

func versionKey(subject string, v Version) key {
	return key{Type: keySchema, Subject: subject, Version: v}
}

// bytes returns Confluent's spelling of the key.
func (k key) bytes() []byte {
	b := append([]byte(`{"keytype":"`), k.Type...)
	b = append(b, `","subject":`...)
	b = appendSubject(b, k.Subject)
	if k.Type == keySchema {
		return fmt.Appendf(b, `,"version":%d,"magic":1}`, k.Version)
	}
	return append(b, `,"magic":0}`...)
}

// appendSubject escapes as Confluent's JSON library does, which encoding/json cannot be told to do.
func appendSubject(b []byte, subject string) []byte {
	if subject == "" {
		return append(b, "null"...)
	}
	b = append(b, '"')
	for _, r := range subject {
		switch {
		case r == '"', r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ', r > 0xFFFF:
			for _, unit := range utf16.AppendRune(nil, r) {
				b = fmt.Appendf(b, `\u%04X`, unit)
			}
		default:
			b = append(b, string(r)...)
		}
	}
	return append(b, '"')
}

type schemaValue struct {
	Subject    string          `json:"subject"`
	Version    Version         `json:"version"`
	ID         ID              `json:"id"`
	GUID       string          `json:"guid,omitempty"`
	Type       format.Type     `json:"schemaType,omitempty"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
	Deleted    bool            `json:"deleted"`
}

type deleteSubjectValue struct {
	Subject string  `json:"subject"`
	Version Version `json:"version"`
}

type modeValue struct {
	Mode Mode `json:"mode"`
}

type highestIDValue struct {
	ID ID `json:"id"`
}

func (k key) record(value any) Record { return Record{Key: k.bytes(), Value: marshal(value)} }

func (e Entry) record() Record {
	value := schemaValue{
		Subject: e.Subject, Version: e.Version, ID: e.ID, Deleted: e.Deleted,
		References: e.References, Metadata: e.Metadata, RuleSet: e.RuleSet, Text: e.Text,
	}
	if e.Type != format.Avro {
		value.Type = e.Type
	}
	// Older registries do not know this member, so it is left out where a reader can compute it.
	if e.GUID != e.Schema.guid() {
		value.GUID = e.GUID
	}
	return versionKey(e.Subject, e.Version).record(value)
}

func marshal(value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(fmt.Sprintf("registry: a value that was checked is not JSON: %v", err))
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

// tombstones returns the records that delete a key in all its spellings.
func (s *State) tombstones(k key) []Record {
	var records []Record
	for _, spelling := range s.spellings[k] {
		records = append(records, Record{Key: []byte(spelling)})
	}
	return append(records, Record{Key: k.bytes()})
}

// Apply takes the next record of the topic. It parses no schema, and keeps neither argument.
func (s *State) Apply(key, value []byte) {
	if !s.apply(key, value) {
		s.stats.Skipped++
	}
}

// apply reports whether it has understood the record.
func (s *State) apply(spelling, value []byte) bool {
	var read struct {
		key
		Seq *int64 `json:"seq"`
	}
	if json.Unmarshal(spelling, &read) != nil || inContext(read.Subject) {
		return false
	}
	k := read.key
	if k.Type != keySchema {
		k.Version = 0
	}
	tombstone := len(value) == 0
	if !tombstone && k.Type != keyNoop {
		s.noteSpelling(k, spelling)
	}
	// Redpanda's writers race, and put into "seq" the offset that they hope to get. A record that
	// repeats a number has lost, was never acknowledged, and may carry the winner's id.
	if read.Seq != nil && !tombstone {
		if *read.Seq < s.nextSeq {
			return false
		}
		s.nextSeq = *read.Seq + 1
	}
	if tombstone {
		s.forgetSpelling(k, spelling)
		return s.applyTombstone(k)
	}
	return s.applyValue(k, value)
}

func (s *State) noteSpelling(k key, spelling []byte) {
	if !bytes.Equal(spelling, k.bytes()) && !slices.Contains(s.spellings[k], string(spelling)) {
		s.spellings[k] = append(s.spellings[k], string(spelling))
	}
}

func (s *State) forgetSpelling(k key, spelling []byte) {
	unlist(s.spellings, k, string(spelling))
}

func (s *State) applyTombstone(k key) bool {
	switch k.Type {
	case keySchema:
		if v := s.find(k.Subject, k.Version); v != nil {
			s.remove(v)
		}
	case keyConfig:
		s.removeConfig(k.Subject)
	case keyMode:
		s.removeMode(k.Subject)
	case keyDeleteSubject, keyClearSubject, keyNoop, keyContext:
		// These tombstones only free space.
	default:
		return false
	}
	return true
}

func (s *State) applyValue(k key, value []byte) bool {
	switch k.Type {
	case keySchema:
		return s.applySchema(k, value)
	case keyDeleteSubject:
		return s.applyDeleteSubject(k.Subject, value)
	case keyClearSubject:
		s.applyClearSubject(k.Subject)
		return true
	case keyConfig:
		return s.applyConfig(k.Subject, value)
	case keyMode:
		return s.applyMode(k.Subject, value)
	case keyNoop:
		var highest highestIDValue
		if k == highestIDKey && json.Unmarshal(value, &highest) == nil {
			s.stats.HighestID = max(s.stats.HighestID, highest.ID)
		}
		return true
	}
	return k.Type == keyContext
}

func (s *State) applySchema(k key, value []byte) bool {
	read := schemaValue{ID: -1}
	err := json.Unmarshal(value, &read)
	// Data may carry the id even if the rest of the record is of no use.
	s.stats.HighestID = max(s.stats.HighestID, read.ID)
	if err != nil || k.Subject == "" || k.Version < 1 || read.ID < 0 || read.Text == "" {
		return false
	}
	content := Schema{
		Type: cmp.Or(read.Type, format.Avro), Text: read.Text, References: read.References,
		Metadata: compact(read.Metadata), RuleSet: compact(read.RuleSet),
	}
	if len(content.References) == 0 {
		content.References = nil
	}
	if read.GUID == "" {
		read.GUID = content.guid()
	}
	s.put(Entry{Subject: k.Subject, Version: k.Version, ID: read.ID, GUID: read.GUID, Deleted: read.Deleted, Schema: content})
	return true
}

func (s *State) applyDeleteSubject(subject string, value []byte) bool {
	var read deleteSubjectValue
	if json.Unmarshal(value, &read) != nil {
		return false
	}
	for _, v := range s.subjects[subject] {
		if v.number <= read.Version {
			v.deleted = true
		}
	}
	return true
}

func (s *State) applyClearSubject(subject string) {
	subjects := []string{subject}
	if subject == "" {
		subjects = s.Subjects("", true)
	}
	for _, subject := range subjects {
		for _, v := range slices.Clone(s.subjects[subject]) {
			if v.deleted {
				s.remove(v)
			}
		}
	}
}

// compact returns valid JSON as a record spells it, or nil if it is absent.
func compact(value json.RawMessage) json.RawMessage {
	if isAbsent(value) {
		return nil
	}
	return marshal(value)
}

func isAbsent(value json.RawMessage) bool { return len(value) == 0 || string(value) == "null" }
