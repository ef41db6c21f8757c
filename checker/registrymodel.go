package checker

import (
	"cmp"
	"context"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/reprise-mq/reprise/histories"
)

// This file is a schema registry with a single copy of its state, by the rules of Confluent's. It shares no code with
// the product. It does not choose ids: it learns them from the answers, and checkIDs keeps them apart.

// catalog is the state of the model. A step never changes one, but makes another.
type catalog struct {
	// versions are sorted by subject and number, and levels by subject.
	versions []schemaVersion
	levels   []subjectLevel
}

type schemaVersion struct {
	subject                string
	number, schema, family int64
	// id is the same in all versions of a schema. It is 0 until an answer tells it.
	id      int64
	deleted bool
}

type subjectLevel struct{ subject, level string }

// registryModel returns porcupine's model. Each step decrements *budget; once that is used up, all steps fail.
func registryModel(budget *int) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return catalog{} },
		StepContext: func(_ context.Context, state, input, output any) (bool, any) {
			*budget--
			if *budget < 0 {
				return false, state
			}
			got, _ := output.(*histories.RegistryAnswer)
			next, ok := state.(catalog).step(input.(*histories.RegistryCall), got)
			return ok, next
		},
		Equal: func(a, b any) bool {
			x, y := a.(catalog), b.(catalog)
			return slices.Equal(x.versions, y.versions) && slices.Equal(x.levels, y.levels)
		},
	}
}

// step carries a call out, and reports whether it can have had an answer. got is nil if the outcome is unknown.
func (s catalog) step(c *histories.RegistryCall, got *histories.RegistryAnswer) (catalog, bool) {
	if c.Request == histories.GetSchema {
		if got.Refused != 0 {
			return s, !slices.ContainsFunc(s.versions, func(v schemaVersion) bool { return v.id == c.ID })
		}
		return s.identify(got.Schema, c.ID)
	}

	next, want, accepted := s.carryOut(c)
	switch {
	case got == nil:
		return next, true
	case !accepted || got.Refused != 0:
		return s, !accepted && got.Refused != 0
	case got.Version != want.Version || got.Level != want.Level || !slices.Equal(got.Versions, want.Versions):
		return s, false
	case c.Request == histories.RegisterSchema || c.Request == histories.LookUpSchema:
		return next.identify(c.Schema, got.ID)
	}
	return next, true
}

// carryOut returns the state after a call, and its answer without an id. A refused call changes nothing.
func (s catalog) carryOut(c *histories.RegistryCall) (next catalog, want histories.RegistryAnswer, accepted bool) {
	live := s.versionsOf(c.Subject, false)
	switch c.Request {
	case histories.RegisterSchema, histories.LookUpSchema:
		if i := slices.IndexFunc(live, func(v schemaVersion) bool { return v.schema == c.Schema }); i >= 0 {
			want.Version = live[i].number
			return s, want, true
		}
		incompatible := len(live) > 0 && live[len(live)-1].family != c.Family && s.levelOf(c.Subject) != "NONE"
		if c.Request == histories.LookUpSchema || incompatible {
			return s, want, false
		}
		next, want.Version = s.add(c)
		return next, want, true

	case histories.ListVersions:
		want.Versions = numbersOf(live)
		return s, want, len(live) > 0

	case histories.DeleteVersion:
		// Only what was deleted softly can be deleted for good.
		if !slices.Contains(numbersOf(s.versionsOf(c.Subject, c.Permanent)), c.Version) {
			return s, want, false
		}
		return s.delete(c, []int64{c.Version}), want, true

	case histories.DeleteSubject:
		want.Versions = numbersOf(s.versionsOf(c.Subject, c.Permanent))
		if len(want.Versions) == 0 || c.Permanent && len(live) > 0 {
			return s, want, false
		}
		return s.delete(c, want.Versions), want, true

	case histories.SetLevel:
		return s.withLevel(c.Subject, c.Level), want, true
	}

	want.Level = s.levelOf(c.Subject)
	return s, want, want.Level != ""
}

// add appends a version to a subject, and returns its number. It replaces a deleted version with the same schema.
func (s catalog) add(c *histories.RegistryCall) (catalog, int64) {
	added := schemaVersion{subject: c.Subject, number: 1, schema: c.Schema, family: c.Family}
	var versions []schemaVersion
	for _, v := range s.versions {
		if v.schema == c.Schema {
			added.id = v.id
		}
		if v.subject == c.Subject {
			added.number = v.number + 1
		}
		if v.subject != c.Subject || v.schema != c.Schema {
			versions = append(versions, v)
		}
	}

	s.versions = append(versions, added)
	slices.SortFunc(s.versions, func(a, b schemaVersion) int {
		return cmp.Or(cmp.Compare(a.subject, b.subject), cmp.Compare(a.number, b.number))
	})
	return s, added.number
}

// delete deletes versions of a subject. The subject's level goes with its last live version.
func (s catalog) delete(c *histories.RegistryCall, numbers []int64) catalog {
	var versions []schemaVersion
	for _, v := range s.versions {
		named := v.subject == c.Subject && slices.Contains(numbers, v.number)
		v.deleted = v.deleted || named
		if !named || !c.Permanent {
			versions = append(versions, v)
		}
	}

	s.versions = versions
	if !c.Permanent && len(s.versionsOf(c.Subject, false)) == 0 {
		return s.withLevel(c.Subject, "")
	}
	return s
}

// identify gives a schema its id. It reports false if the schema is absent, or has another id.
func (s catalog) identify(schema, id int64) (catalog, bool) {
	i := slices.IndexFunc(s.versions, func(v schemaVersion) bool { return v.schema == schema })
	if i < 0 || id == 0 {
		return s, false
	}
	if known := s.versions[i].id; known != 0 {
		return s, known == id
	}

	s.versions = slices.Clone(s.versions)
	for i := range s.versions {
		if s.versions[i].schema == schema {
			s.versions[i].id = id
		}
	}
	return s, true
}

// withLevel sets the level of a subject, or with "" removes it.
func (s catalog) withLevel(subject, level string) catalog {
	s.levels = slices.DeleteFunc(slices.Clone(s.levels), func(l subjectLevel) bool { return l.subject == subject })
	if level != "" {
		s.levels = append(s.levels, subjectLevel{subject, level})
		slices.SortFunc(s.levels, func(a, b subjectLevel) int { return cmp.Compare(a.subject, b.subject) })
	}
	return s
}

func (s catalog) levelOf(subject string) string {
	for _, l := range s.levels {
		if l.subject == subject {
			return l.level
		}
	}
	return ""
}

// versionsOf returns the live versions of a subject, or those that are deleted softly.
func (s catalog) versionsOf(subject string, deleted bool) (found []schemaVersion) {
	for _, v := range s.versions {
		if v.subject == subject && v.deleted == deleted {
			found = append(found, v)
		}
	}
	return found
}

func numbersOf(versions []schemaVersion) (numbers []int64) {
	for _, v := range versions {
		numbers = append(numbers, v.number)
	}
	return numbers
}
