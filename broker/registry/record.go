package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf16"

	"github.com/reprise-mq/reprise/broker/registry/language"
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
	Type       language.Type   `json:"schemaType,omitempty"`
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
	if e.Type != language.Avro {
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
