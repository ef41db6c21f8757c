package registry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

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
		unlist(s.spellings, k, string(spelling))
		return s.applyTombstone(k)
	}
	return s.applyValue(k, value)
}

func (s *State) noteSpelling(k key, spelling []byte) {
	if !bytes.Equal(spelling, k.bytes()) && !slices.Contains(s.spellings[k], string(spelling)) {
		s.spellings[k] = append(s.spellings[k], string(spelling))
	}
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
		Type: cmp.Or(read.Type, language.Avro), Text: read.Text, References: read.References,
		Metadata: compact(read.Metadata), RuleSet: compact(read.RuleSet),
	}
	if len(content.References) == 0 {
		content.References = nil
	}
	if read.GUID == "" {
		read.GUID = content.guid()
	}
	s.put(Entry{
		Subject: k.Subject, Version: k.Version, ID: read.ID, GUID: read.GUID, Deleted: read.Deleted, Schema: content,
	})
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
