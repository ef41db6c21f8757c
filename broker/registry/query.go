package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Subjects returns the subjects that begin with prefix, sorted. In this and the other queries, deleted
// includes what is soft-deleted.
func (s *State) Subjects(prefix string, deleted bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.subjects)), func(subject string) bool {
		return !strings.HasPrefix(subject, prefix) || s.latest(subject, deleted) == nil
	})
}

// Versions returns a subject's versions in ascending order. It fails if there are none.
func (s *State) Versions(subject string, deleted bool) ([]Entry, error) {
	var entries []Entry
	for _, v := range s.subjects[subject] {
		if deleted || v.isLive() {
			entries = append(entries, v.entry())
		}
	}
	if entries == nil {
		return nil, subjectNotFound(subject)
	}
	return entries, nil
}

// Version returns one version of a subject. The number may be Latest.
func (s *State) Version(subject string, number Version, deleted bool) (Entry, error) {
	v, err := s.version(subject, number, deleted)
	if err != nil {
		return Entry{}, err
	}
	return v.entry(), nil
}

// ByID returns the versions that have an id, including soft-deleted ones. It fails if there are none.
func (s *State) ByID(id ID) ([]Entry, error) {
	if len(s.byID[id]) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %d not found", id)
	}
	return usesOf(s.byID[id]), nil
}

// ByGUID is like ByID. An import can give one GUID several ids.
func (s *State) ByGUID(guid string) ([]Entry, error) {
	schemas := slices.Clone(s.byGUID[strings.ToLower(guid)])
	if len(schemas) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %s not found", guid)
	}
	slices.SortStableFunc(schemas, compareIDs)
	return usesOf(schemas), nil
}

// ReferencedBy returns the versions that refer to a version, by id, without soft-deleted ones.
func (s *State) ReferencedBy(subject string, number Version) ([]Entry, error) {
	v, err := s.version(subject, number, true)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(s.referrersOf(v), func(e Entry) bool { return e.Deleted }), nil
}

// Lookup returns the highest version of a subject that has this schema, however it is spelled.
func (s *State) Lookup(subject string, schema Schema, normalize, deleted bool) (Entry, error) {
	if s.latest(subject, deleted) == nil {
		return Entry{}, subjectNotFound(subject)
	}
	wanted, err := s.newCandidate(subject, schema, normalize)
	if err != nil {
		return Entry{}, err
	}
	v := s.findInSubject(subject, wanted, func(v *version) bool { return deleted || v.isLive() })
	if v == nil {
		return Entry{}, cmp.Or(wanted.invalid, Errorf(SchemaNotFound, "Schema not found"))
	}
	return v.entry(), nil
}

func (s *State) version(subject string, number Version, deleted bool) (*version, error) {
	v := s.latest(subject, deleted)
	if v == nil {
		return nil, subjectNotFound(subject)
	}
	if number != Latest {
		v = s.find(subject, number)
	}
	if v == nil || v.deleted && !deleted {
		return nil, Errorf(VersionNotFound, "Version %d not found.", number)
	}
	return v, nil
}

// latest returns a subject's highest version, or nil.
func (s *State) latest(subject string, deleted bool) *version {
	for _, v := range slices.Backward(s.subjects[subject]) {
		if deleted || v.isLive() {
			return v
		}
	}
	return nil
}

func (s *State) referrersOf(v *version) []Entry {
	schemas := slices.Clone(s.referrers[versionKey(v.subject, v.number)])
	slices.SortStableFunc(schemas, compareIDs)
	// A schema may refer to one version under several names.
	return usesOf(slices.Compact(schemas))
}

// usesOf returns the versions of each schema in turn. It sorts them, because compaction changes the
// order in which they were added.
func usesOf(schemas []*stored) []Entry {
	var entries []Entry
	for _, schema := range schemas {
		slices.SortFunc(schema.uses, func(a, b *version) int {
			return cmp.Or(strings.Compare(a.subject, b.subject), cmp.Compare(a.number, b.number))
		})
		for _, v := range schema.uses {
			entries = append(entries, v.entry())
		}
	}
	return entries
}

func compareIDs(a, b *stored) int { return cmp.Compare(a.id, b.id) }
