package registry

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

// identity is what different spellings of a schema have in common. Each digest also covers the type,
// the metadata and the rules.
type identity struct {
	canonical  digest // with the references
	normalized digest // with the references in any order
}

type digest [sha256.Size]byte

// candidate is a schema that a request brings.
type candidate struct {
	Schema
	normalize bool
	// If invalid is set, parsed and identity are nil. Such a schema can still equal a stored one, which
	// another registry has accepted.
	invalid  error
	parsed   language.Schema
	identity *identity
}

func (s *State) newCandidate(subject string, schema Schema, normalize bool) (*candidate, error) {
	c := &candidate{Schema: schema, normalize: normalize || s.configInScope(subject).normalizes()}
	c.Type = cmp.Or(c.Type, language.Avro)
	if err := c.checkExtras(); err != nil {
		return nil, err
	}
	c.Metadata = compact(c.Metadata)
	c.RuleSet = compact(c.RuleSet)
	if len(schema.References) > language.MaxReferences {
		return nil, invalidSchema(fmt.Errorf("it exceeds the limit of %d references", language.MaxReferences))
	}
	c.References = nil
	for _, r := range schema.References {
		r.Subject = Unqualified(r.Subject)
		if latest := s.latest(r.Subject, false); r.Version == Latest && latest != nil {
			r.Version = latest.number
		}
		c.References = append(c.References, r)
	}
	c.parsed, c.invalid = s.Parse(c.Schema)
	if c.invalid == nil {
		c.identity = identify(c.Schema, c.parsed)
	}
	return c, nil
}

// findInSubject returns the highest eligible version that has the candidate's schema, or nil.
func (s *State) findInSubject(subject string, c *candidate, eligible func(*version) bool) *version {
	for _, matches := range []func(*stored, *candidate) bool{s.is, s.resolvesTo} {
		for _, v := range slices.Backward(s.subjects[subject]) {
			if eligible(v) && matches(v.schema, c) {
				return v
			}
		}
	}
	return nil
}

// is reports whether a stored schema is the candidate.
func (s *State) is(schema *stored, c *candidate) bool {
	if schema.equal(c.Schema) {
		return true
	}
	if c.invalid != nil || schema.Type != c.Type || !s.identifyStored(schema) {
		return false
	}
	return c.matches(schema.identity)
}

// resolvesTo reports whether a stored schema is the candidate split into references. Java's generated
// Avro classes know only the whole schema.
func (s *State) resolvesTo(schema *stored, c *candidate) bool {
	if c.invalid != nil || len(c.References) > 0 || len(schema.References) == 0 || schema.Type != language.Avro {
		return false
	}
	if schema.resolved == nil {
		whole := s.Resolved(schema.Schema)
		parsed, err := s.Parse(whole)
		if err != nil {
			return false
		}
		schema.resolved = identify(whole, parsed)
	}
	return c.matches(schema.resolved)
}

func (c *candidate) matches(other *identity) bool {
	return other.canonical == c.identity.canonical || c.normalize && other.normalized == c.identity.normalized
}

// identifyStored reports whether the schema has an identity, which it lacks if it cannot be parsed.
func (s *State) identifyStored(schema *stored) bool {
	if schema.identity == nil {
		if parsed, err := s.parse(schema); err == nil {
			schema.identity = identify(schema.Schema, parsed)
		}
	}
	return schema.identity != nil
}

// findAnywhere returns the candidate's schema with the lowest id, or nil. To compare with every schema
// would parse them all. So it finds only texts with the same words as some form of the candidate.
func (s *State) findAnywhere(c *candidate) *stored {
	var lowest *stored
	for _, text := range []string{c.parsed.Text(), c.parsed.Canonical(), c.parsed.Normalized()} {
		for _, schema := range s.byWords[hashWords(text)] {
			ownsID := s.byID[schema.id][0] == schema
			if ownsID && (lowest == nil || schema.id < lowest.id) && s.is(schema, c) {
				lowest = schema
			}
		}
	}
	return lowest
}

// hashWords hashes the words of a text, regardless of their order, spacing and punctuation.
func hashWords(text string) uint64 {
	const fnvPrime = 0x100000001b3
	var sum, word uint64
	for i := range len(text) + 1 {
		if i < len(text) && text[i] > ' ' && !isPunctuation[text[i]] {
			word = (word ^ uint64(text[i])) * fnvPrime
			word ^= word >> 29 // or the sums of similar words would collide
		} else {
			sum += word * word
			word = 0
		}
	}
	return sum
}

var isPunctuation = [256]bool{
	'"': true, ',': true, ':': true, ';': true, '=': true, '{': true, '}': true, '[': true, ']': true,
}

func identify(schema Schema, parsed language.Schema) *identity {
	extras := []any{schema.Type, essence(schema.Metadata), essence(schema.RuleSet)}
	return &identity{
		canonical:  sha256.Sum256(marshal([]any{extras, schema.References, parsed.Canonical()})),
		normalized: sha256.Sum256(marshal([]any{extras, sortedReferences(schema.References), parsed.Normalized()})),
	}
}

func sortedReferences(references []Reference) []Reference {
	return slices.SortedFunc(slices.Values(references), func(a, b Reference) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
}

func (c Schema) equal(other Schema) bool {
	return c.Type == other.Type && c.Text == other.Text && slices.Equal(c.References, other.References) &&
		bytes.Equal(c.Metadata, other.Metadata) && bytes.Equal(c.RuleSet, other.RuleSet)
}

// guid returns the GUID of a schema whose record names none. Without metadata and rules, it is the one
// that Confluent's registry computes from the same record.
func (c Schema) guid() string {
	content := []byte(c.Text)
	for _, r := range c.References {
		content = append(content, r.Name+r.Subject...)
		content = binary.BigEndian.AppendUint32(content, uint32(r.Version))
	}
	return guidOf(slices.Concat(content, c.Metadata, c.RuleSet))
}

func guidOf(content []byte) string {
	sum := md5.Sum(content)
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:])
}
