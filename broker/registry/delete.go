package registry

import "slices"

const (
	alreadySoftDeleted = "is soft-deleted already. To delete it permanently, add permanent=true."
	notSoftDeleted     = "is not soft-deleted. First delete it without permanent=true."
)

// DeleteVersion decides the deletion of a version, and returns its number. After a soft deletion the
// schema can still be read by its id. A permanent deletion must follow a soft one.
func (s *State) DeleteVersion(subject string, number Version, permanent bool) (Version, []Record, error) {
	// A soft deletion of the latest version means the latest one that is not deleted yet.
	v, err := s.version(subject, number, permanent || number != Latest)
	switch {
	case err != nil:
		return 0, nil, err
	case v.deleted && !permanent:
		return 0, nil, Errorf(VersionSoftDeleted, "Version %d of subject '%s' %s", v.number, subject, alreadySoftDeleted)
	case v.isLive() && permanent:
		return 0, nil, Errorf(VersionNotSoftDeleted, "Version %d of subject '%s' %s", v.number, subject, notSoftDeleted)
	}
	if err := s.checkWritable(subject); err != nil {
		return 0, nil, err
	}
	if err := s.checkUnreferenced(v, permanent, ""); err != nil {
		return 0, nil, err
	}
	if permanent {
		return v.number, append(s.keepHighestID(), s.tombstones(versionKey(subject, v.number))...), nil
	}
	e := v.entry()
	e.Deleted = true
	records := []Record{e.record()}
	remains := func(other *version) bool { return other != v && other.isLive() }
	if !slices.ContainsFunc(s.subjects[subject], remains) {
		records = append(records, s.dropSettings(subject)...)
	}
	return v.number, records, nil
}

// DeleteSubject decides the deletion of a subject's versions, and returns their numbers in ascending
// order. A soft deletion also deletes the subject's config and mode.
//
// A permanent deletion takes as many of the highest versions as fit into MaxChangeBytes. That is
// thousands, unless the subject's name is very long. The caller repeats it while versions are left.
func (s *State) DeleteSubject(subject string, permanent bool) ([]Version, []Record, error) {
	versions := s.subjects[subject]
	live := s.latest(subject, false) != nil
	switch {
	case len(versions) == 0:
		return nil, nil, subjectNotFound(subject)
	case !live && !permanent:
		return nil, nil, Errorf(SubjectSoftDeleted, "Subject '%s' %s", subject, alreadySoftDeleted)
	case live && permanent:
		return nil, nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' %s", subject, notSoftDeleted)
	}
	if err := s.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	var numbers []Version
	for _, v := range versions {
		if v.deleted && !permanent {
			continue
		}
		if err := s.checkUnreferenced(v, permanent, subject); err != nil {
			return nil, nil, err
		}
		numbers = append(numbers, v.number)
	}
	if permanent {
		numbers, records := s.dropVersions(subject, numbers)
		return numbers, records, nil
	}
	// Compaction lets this record replace an earlier one, so it must cover soft-deleted versions too.
	value := deleteSubjectValue{Subject: subject, Version: s.latest(subject, true).number}
	record := key{Type: keyDeleteSubject, Subject: subject}.record(value)
	return numbers, append([]Record{record}, s.dropSettings(subject)...), nil
}

// dropVersions returns the last numbers whose tombstones fit into one change, and that change.
func (s *State) dropVersions(subject string, numbers []Version) ([]Version, []Record) {
	records := s.keepHighestID()
	size := batchBytes(records)
	for i, number := range slices.Backward(numbers) {
		tombstones := s.tombstones(versionKey(subject, number))
		size += batchBytes(tombstones)
		if size > MaxChangeBytes && i < len(numbers)-1 {
			return numbers[i+1:], records
		}
		records = append(records, tombstones...)
	}
	return numbers, records
}

// checkUnreferenced returns an error if a deletion would break a schema outside the subject except. A
// soft-deleted schema can still be read by its id, so it stands in the way of a permanent deletion.
func (s *State) checkUnreferenced(v *version, permanent bool, except string) error {
	for _, referrer := range s.referrersOf(v) {
		switch {
		case referrer.Subject == except:
		case referrer.Deleted && permanent:
			return Errorf(ReferenceExists, "The soft-deleted schema %d refers to version %d of subject '%s'. "+
				"Delete that schema permanently first.", referrer.ID, v.number, v.subject)
		case !referrer.Deleted:
			return Errorf(ReferenceExists, "Schema %d refers to version %d of subject '%s'. Delete that schema first.",
				referrer.ID, v.number, v.subject)
		}
	}
	return nil
}

func (s *State) keepHighestID() []Record {
	return []Record{highestIDKey.record(highestIDValue{ID: s.stats.HighestID})}
}

// dropSettings returns the tombstones of a subject's config and mode.
func (s *State) dropSettings(subject string) []Record {
	var records []Record
	if _, found := s.configs[subject]; found {
		records = s.tombstones(key{Type: keyConfig, Subject: subject})
	}
	if _, found := s.modes[subject]; found {
		records = append(records, s.tombstones(key{Type: keyMode, Subject: subject})...)
	}
	return records
}
