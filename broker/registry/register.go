package registry

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Registration asks for a schema to be a version of a subject.
type Registration struct {
	Subject   string
	Schema    Schema
	Normalize bool
	// ID is positive in the mode Import, and 0 otherwise.
	ID ID
	// Version is 0 for the next version. Only the mode Import allows any other than the next.
	Version Version
}

// Register decides a registration. If the subject has the schema already, there are no records.
func (s *State) Register(r Registration) (Entry, []Record, error) {
	if err := CheckSubject(r.Subject); err != nil {
		return Entry{}, nil, err
	}
	if r.Version < 0 {
		return Entry{}, nil, Errorf(InvalidVersion, "The version %d is not positive.", r.Version)
	}
	c, existing, err := s.findRegistered(r, r.Schema)
	inherited := s.inherit(r)
	if err == nil && existing == nil && !inherited.equal(r.Schema) {
		c, existing, err = s.findRegistered(r, inherited)
	}
	if err != nil {
		return Entry{}, nil, err
	}
	// Even a read-only subject answers this, because serializers register whenever they start.
	if existing != nil {
		return existing.entry(), nil, nil
	}
	if err := s.checkAdmission(r, c); err != nil {
		return Entry{}, nil, err
	}

	e, err := s.assignID(r.ID, c)
	if err != nil {
		return Entry{}, nil, err
	}
	e.Subject = r.Subject
	e.Version, err = s.assignVersion(r, e.ID)
	if err != nil {
		return Entry{}, nil, err
	}
	records := append([]Record{e.record()}, s.dropSuperseded(e)...)
	if err := s.checkRoom(records); err != nil {
		return Entry{}, nil, err
	}
	return e, records, nil
}

// findRegistered returns the version that makes a registration needless, or nil.
func (s *State) findRegistered(r Registration, schema Schema) (*candidate, *version, error) {
	c, err := s.newCandidate(r.Subject, schema, r.Normalize)
	if err != nil {
		return nil, nil, err
	}
	asked := func(v *version) bool {
		return v.isLive() && (r.ID == 0 || r.ID == v.schema.id) && (r.Version == 0 || r.Version == v.number)
	}
	return c, s.findInSubject(r.Subject, c, asked), nil
}

// inherit completes a schema from the subject's latest version. Otherwise a serializer that registers a
// new version would drop the subject's rules, such as those that encrypt fields.
func (s *State) inherit(r Registration) Schema {
	schema := r.Schema
	latest := s.latest(r.Subject, false)
	if latest == nil || r.ID != 0 {
		return schema
	}
	hasExtras := !isAbsent(schema.Metadata) || !isAbsent(schema.RuleSet)
	if hasExtras && strings.TrimSpace(schema.Text) == "" {
		schema.Type = latest.schema.Type
		schema.Text = latest.schema.Text
		schema.References = latest.schema.References
	}
	if isAbsent(schema.Metadata) {
		schema.Metadata = latest.schema.Metadata
	}
	if isAbsent(schema.RuleSet) {
		schema.RuleSet = latest.schema.RuleSet
	}
	return schema
}

// checkAdmission returns an error unless the subject may get the candidate as a new version.
func (s *State) checkAdmission(r Registration, c *candidate) error {
	if err := s.checkWritable(r.Subject); err != nil {
		return err
	}
	importing := s.modeInScope(r.Subject) == Import
	switch {
	case importing && r.ID <= 0:
		return Errorf(NotPermitted, "Subject '%s' is in import mode, so a schema needs an id.", r.Subject)
	case !importing && r.ID != 0:
		return Errorf(NotPermitted, "Subject '%s' is not in import mode, so a schema cannot bring an id.", r.Subject)
	case c.invalid != nil:
		return c.invalid
	case len(s.subjects[r.Subject]) >= MaxSubjectVersions:
		return Errorf(NotPermitted, "Subject '%s' has reached the limit of %d versions. Delete some permanently.",
			r.Subject, MaxSubjectVersions)
	case importing:
		return nil
	}
	for _, reference := range c.References {
		if s.find(reference.Subject, reference.Version).deleted {
			return invalidSchema(missingReference(reference))
		}
	}
	if err := s.configInScope(r.Subject).checkSupported(); err != nil {
		return err
	}
	if reasons := s.incompatibilities(r.Subject, c, s.subjects[r.Subject]); len(reasons) > 0 {
		// Users' tests look for Confluent's first words.
		return Errorf(Incompatible, "Schema being registered is incompatible with an earlier schema for subject '%s': %s",
			r.Subject, strings.Join(reasons, "; "))
	}
	return nil
}

// assignID returns an entry with the candidate's id, GUID and schema. The id is the given one, unless that is 0.
func (s *State) assignID(id ID, c *candidate) (Entry, error) {
	var known *stored
	if id == 0 {
		known = s.findAnywhere(c)
	} else if len(s.byID[id]) > 0 {
		known = s.byID[id][0]
		if !s.is(known, c) {
			return Entry{}, Errorf(NotPermitted, "The id %d belongs to another schema.", id)
		}
	}
	if known != nil {
		// Confluent's registry would skip a record that spells the schema of a known id differently.
		return Entry{ID: known.id, GUID: known.guid, Schema: known.Schema}, nil
	}
	if id == 0 && s.stats.HighestID == math.MaxInt32 {
		return Entry{}, Errorf(NotPermitted, "The highest possible id has been given. Only an import can use lower ids.")
	}

	e := Entry{ID: cmp.Or(id, s.stats.HighestID+1), Schema: c.Schema}
	e.Text = c.parsed.Text()
	if c.normalize {
		e.Text = c.parsed.Normalized()
		e.References = sortedReferences(c.References)
	}
	e.GUID = e.guid()
	// The usual GUID ignores the type, but a text such as {"type":"string"} is valid in two formats.
	if slices.ContainsFunc(s.byGUID[e.GUID], func(other *stored) bool { return !other.equal(e.Schema) }) {
		e.GUID = guidOf(fmt.Append(nil, e.GUID, e.ID))
	}
	return e, nil
}

func (s *State) assignVersion(r Registration, id ID) (Version, error) {
	var highest Version
	if latest := s.latest(r.Subject, true); latest != nil {
		highest = latest.number
	}
	taken := s.find(r.Subject, r.Version)
	switch {
	case r.Version == 0 && highest == math.MaxInt32:
		return 0, Errorf(NotPermitted, "Subject '%s' has the highest possible version.", r.Subject)
	case r.Version == 0:
		return highest + 1, nil
	case r.ID == 0 && r.Version-1 != highest:
		return 0, Errorf(InvalidSchema, "The version %d does not follow the highest one, %d.", r.Version, highest)
	case taken != nil && taken.schema.id != id:
		return 0, Errorf(NotPermitted, "Version %d of subject '%s' has the id %d. To replace it, delete it permanently.",
			r.Version, r.Subject, taken.schema.id)
	}
	return r.Version, nil
}

// dropSuperseded returns tombstones for the soft-deleted versions whose schema an entry registers again.
func (s *State) dropSuperseded(e Entry) []Record {
	var records []Record
	for _, v := range s.subjects[e.Subject] {
		k := versionKey(v.subject, v.number)
		if v.deleted && v.schema.id == e.ID && v.number < e.Version && len(s.referrers[k]) == 0 {
			records = append(records, s.tombstones(k)...)
		}
	}
	return records
}
