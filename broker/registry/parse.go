package registry

import (
	"cmp"
	"fmt"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

const (
	// maxCachedBytes of text fill the cache. A parsed schema takes up to 20 times as much.
	maxCachedBytes = 1 << 20
	// maxCachedParts fill it too, because a short text can have many.
	maxCachedParts = language.MaxParts
	// MaxReferenceDepth limits a chain of references.
	MaxReferenceDepth = 100
)

// parseCache holds parsed schemas, and with each one all that it refers to. A full cache is dropped
// whole, because evicting a schema that others refer to would free nothing.
type parseCache struct {
	schemas map[*stored]language.Schema
	bytes   int64
	parts   int
}

// isFull reports whether the cache holds too much besides what a plan needs. If that counted too, each
// version of a subject would parse large references again.
func (c *parseCache) isFull(plan *parsePlan) bool {
	otherParts := c.parts
	for _, schema := range plan.order {
		if parsed := c.schemas[schema]; parsed != nil {
			otherParts -= parsed.Parts()
		}
	}
	return c.bytes > maxCachedBytes+plan.bytes || otherParts > maxCachedParts
}

// Parse parses a schema with the versions that it refers to, which may be soft-deleted. The result
// comes from the parser that [NewState] was given.
func (s *State) Parse(schema Schema) (language.Schema, error) {
	return s.parse(&stored{Schema: schema})
}

// Resolved returns an Avro schema as one text that includes the types it refers to. If the schema is
// not Avro, has no references or does not parse, Resolved returns it unchanged.
func (s *State) Resolved(schema Schema) Schema {
	parsed, err := s.Parse(schema)
	if err != nil || len(schema.References) == 0 {
		return schema
	}
	whole, err := parsed.Resolved()
	if err != nil {
		return schema
	}
	schema.Text = whole
	schema.References = nil
	return schema
}

func (s *State) parse(root *stored) (language.Schema, error) {
	if parsed := s.cache.schemas[root]; parsed != nil {
		return parsed, nil
	}
	plan := parsePlan{state: s, heights: map[*stored]int{}}
	if err := plan.add(root, 0); err != nil {
		return nil, invalidSchema(err)
	}
	if s.cache.schemas == nil || s.cache.isFull(&plan) {
		s.cache = parseCache{schemas: map[*stored]language.Schema{}}
	}
	parts := 0
	for _, schema := range plan.order {
		if err := s.parseIntoCache(schema); err != nil {
			if schema != root {
				err = fmt.Errorf("it refers to schema %d: %w", schema.id, err)
			}
			return nil, invalidSchema(err)
		}
		// References that each fit must not all be parsed before their sum is refused.
		parts += s.cache.schemas[schema].Parts()
		if parts > language.MaxParts {
			return nil, invalidSchema(fmt.Errorf("with its references, it exceeds the limit of %d parts", language.MaxParts))
		}
	}
	return s.cache.schemas[root], nil
}

// parseIntoCache needs the schema's references in the cache.
func (s *State) parseIntoCache(schema *stored) error {
	if s.cache.schemas[schema] != nil {
		return nil
	}
	var references []language.Reference
	for _, r := range schema.References {
		target := s.find(r.key().Subject, r.Version).schema
		references = append(references, language.Reference{Name: r.Name, Schema: s.cache.schemas[target]})
	}
	parsed, err := s.parser(cmp.Or(schema.Type, language.Avro), schema.Text, references)
	if err != nil {
		return err
	}
	s.cache.schemas[schema] = parsed
	s.cache.bytes += schema.size()
	s.cache.parts += parsed.Parts()
	return nil
}

func invalidSchema(cause error) error {
	return Errorf(InvalidSchema, "Invalid schema: %v", cause)
}

// parsePlan finds all that a schema refers to, so that limits apply before anything is parsed, and
// whatever the cache holds.
type parsePlan struct {
	state   *State
	order   []*stored       // each after those that it refers to
	heights map[*stored]int // the longest chain of references from each schema in order
	bytes   int64
}

func (p *parsePlan) add(schema *stored, depth int) error {
	height, planned := p.heights[schema]
	if depth+height > MaxReferenceDepth {
		return fmt.Errorf("its references are circular, or more than %d deep", MaxReferenceDepth)
	}
	if planned {
		return nil
	}
	for _, r := range schema.References {
		target := p.state.find(r.key().Subject, r.Version)
		if target == nil {
			return missingReference(r)
		}
		if err := p.add(target.schema, depth+1); err != nil {
			return err
		}
		height = max(height, p.heights[target.schema]+1)
	}
	p.bytes += schema.size()
	if p.bytes > language.MaxTotalBytes {
		return fmt.Errorf("with its references, it exceeds the limit of %d bytes", language.MaxTotalBytes)
	}
	p.heights[schema] = height
	p.order = append(p.order, schema)
	return nil
}

func missingReference(r Reference) error {
	return fmt.Errorf("the reference %q needs version %d of subject '%s', which is deleted or unknown",
		r.Name, r.Version, r.Subject)
}
