package registry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

// Level says which earlier versions a new one must be compatible with, and in which direction.
type Level string

// DefaultLevel applies until a config sets another.
const DefaultLevel Level = "BACKWARD"

var levels = []Level{
	"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE",
}

// Incompatibilities returns the reasons why the subject's level refuses a schema, or none. It compares
// with one version, or if number is 0, with those that a registration would compare with.
func (s *State) Incompatibilities(subject string, number Version, schema Schema) ([]string, error) {
	versions := s.subjects[subject]
	if number != 0 {
		v, err := s.version(subject, number, false)
		switch {
		case err == nil:
			versions = []*version{v}
		case number != Latest: // anything is compatible with the latest version of a new subject
			return nil, err
		}
	}
	c, err := s.newCandidate(subject, s.inherit(Registration{Subject: subject, Schema: schema}), false)
	if err != nil {
		return nil, err
	}
	if c.invalid != nil {
		return nil, c.invalid
	}
	return s.incompatibilities(subject, c, versions), nil
}

// incompatibilities returns the reasons against the highest version that has any.
func (s *State) incompatibilities(subject string, c *candidate, versions []*version) []string {
	config := s.configInScope(subject)
	direction, transitive := strings.CutSuffix(string(config.Level), "_TRANSITIVE")
	if direction == "NONE" {
		return nil
	}
	for _, v := range slices.Backward(versions) {
		if v.deleted || !sameGroup(config.Group, c.Schema, v.schema.Schema) {
			continue
		}
		if reasons := s.compare(c.parsed, v, direction); len(reasons) > 0 {
			return append(reasons, fmt.Sprintf("the compatibility level is %s", config.Level))
		}
		if !transitive {
			break
		}
	}
	return nil
}

func (s *State) compare(newer language.Schema, v *version, direction string) []string {
	older, err := s.parse(v.schema)
	if err != nil {
		return []string{fmt.Sprintf("cannot compare with version %d, which does not parse (%v)", v.number, err)}
	}
	name := fmt.Sprint("version ", v.number)
	var reasons []string
	if direction != "FORWARD" {
		for _, reason := range newer.CannotRead(older) {
			reasons = append(reasons, "the new schema cannot read data of "+name+": "+reason)
		}
	}
	if direction != "BACKWARD" {
		for _, reason := range older.CannotRead(newer) {
			reasons = append(reasons, name+" cannot read data of the new schema: "+reason)
		}
	}
	return reasons
}

func sameGroup(property string, a, b Schema) bool {
	if property == "" {
		return true
	}
	groupOfA, _ := a.Property(property)
	groupOfB, _ := b.Property(property)
	return groupOfA == groupOfB
}
