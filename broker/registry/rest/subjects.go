package rest

import (
	"net/http"
	"slices"

	"github.com/reprise-mq/reprise/broker/registry"
)

func (c *call) listSubjects() (any, error) {
	subjects, err := read(c, func(s *registry.State) ([]string, error) {
		subjects := s.Subjects(c.subjectParameter("subjectPrefix"), c.flag("deleted") || c.deletedOnly())
		if !c.deletedOnly() {
			return subjects, nil
		}
		return slices.DeleteFunc(subjects, func(subject string) bool {
			_, err := s.Version(subject, registry.Latest, false)
			return err == nil
		}), nil
	})
	return page(c, slices.DeleteFunc(subjects, func(subject string) bool { return !c.allow(Read, subject) })), err
}

func (c *call) listVersions() (any, error) {
	versions, err := read(c, func(s *registry.State) ([]registry.Entry, error) {
		return s.Versions(c.subject, c.flag("deleted") || c.deletedOnly())
	})
	if c.deletedOnly() {
		versions = slices.DeleteFunc(versions, func(e registry.Entry) bool { return !e.Deleted })
	}
	return page(c, pick(versions, func(e registry.Entry) registry.Version { return e.Version })), err
}

func (c *call) getVersion() (any, error) {
	return read(c, func(s *registry.State) (schemaBody, error) {
		e, err := s.Version(c.subject, c.version, c.flag("deleted"))
		return c.formatted(s, e), err
	})
}

func (c *call) getLatestWithMetadata() (any, error) {
	keys := c.query["key"]
	values := c.query["value"]
	if len(keys) != len(values) {
		return nil, registry.Errorf(http.StatusBadRequest, "Each parameter key needs a parameter value.")
	}
	hasAll := func(e registry.Entry) bool {
		return slices.EqualFunc(keys, values, func(key, wanted string) bool {
			value, found := e.Property(key)
			return found && value == wanted
		})
	}
	return read(c, func(s *registry.State) (schemaBody, error) {
		versions, err := s.Versions(c.subject, c.flag("deleted"))
		if err != nil {
			return schemaBody{}, err
		}
		for _, e := range slices.Backward(versions) {
			if hasAll(e) {
				return c.formatted(s, e), nil
			}
		}
		return schemaBody{}, registry.Errorf(registry.SchemaNotFound, "Schema not found")
	})
}

func (c *call) listReferrers() (any, error) {
	referrers, err := read(c, func(s *registry.State) ([]registry.Entry, error) {
		return s.ReferencedBy(c.subject, c.version)
	})
	ids := pick(c.readable(referrers), func(e registry.Entry) registry.ID { return e.ID })
	return page(c, slices.Compact(ids)), err
}

// posted reads the schema in the request's body.
func (c *call) posted() (registry.Registration, error) {
	var body schemaBody
	if err := c.decode(&body); err != nil {
		return registry.Registration{}, err
	}
	// Reasons of incompatibility would show what a referenced schema contains.
	for _, r := range body.References {
		if err := c.authorize(Read, registry.Unqualified(r.Subject)); err != nil {
			return registry.Registration{}, err
		}
	}
	return registry.Registration{
		Subject:   c.subject,
		Normalize: c.flag("normalize"),
		ID:        max(body.ID, 0), // some clients send -1 for none
		Version:   max(body.Version, 0),
		Schema: registry.Schema{
			Type: body.Type, Text: body.Text, References: body.References,
			Metadata: body.Metadata, RuleSet: body.RuleSet,
		},
	}, nil
}

func (c *call) register() (any, error) {
	r, err := c.posted()
	if err == nil && r.ID != 0 {
		err = c.authorize(Import, c.subject)
	}
	if err != nil {
		return nil, err
	}
	return change(c, func(s *registry.State) (schemaBody, []registry.Record, error) {
		e, records, err := s.Register(r)
		if e.Metadata == nil && e.RuleSet == nil {
			// Python's client would cache a Protobuf text from this answer, and then fail to decode with it.
			return schemaBody{ID: e.ID, GUID: e.GUID, Version: e.Version}, records, err
		}
		return c.formatted(s, e), records, err // the serializer may not know the rules that it has inherited
	})
}

func (c *call) lookUp() (any, error) {
	r, err := c.posted()
	if err != nil {
		return nil, err
	}
	return read(c, func(s *registry.State) (schemaBody, error) {
		e, err := s.Lookup(r.Subject, r.Schema, r.Normalize, c.flag("deleted"))
		return c.formatted(s, e), err
	})
}

func (c *call) checkCompatibility() (any, error) {
	r, err := c.posted()
	if err != nil {
		return nil, err
	}
	reasons, err := read(c, func(s *registry.State) ([]string, error) {
		return s.Incompatibilities(r.Subject, c.version, r.Schema)
	})
	answer := map[string]any{"is_compatible": len(reasons) == 0}
	if c.flag("verbose") {
		answer["messages"] = append([]string{}, reasons...)
	}
	return answer, err
}

func (c *call) deleteVersion() (any, error) {
	return change(c, func(s *registry.State) (registry.Version, []registry.Record, error) {
		return s.DeleteVersion(c.subject, c.version, c.flag("permanent"))
	})
}

func (c *call) deleteSubject() (any, error) {
	permanent := c.flag("permanent")
	var deleted []registry.Version
	// The tombstones of a huge subject take several changes.
	for more := true; more; {
		step, err := change(c, func(s *registry.State) ([]registry.Version, []registry.Record, error) {
			step, records, err := s.DeleteSubject(c.subject, permanent)
			all, _ := s.Versions(c.subject, true) // DeleteSubject has reported an unknown subject
			more = permanent && len(step) < len(all)
			return step, records, err
		})
		if err != nil {
			return nil, err
		}
		deleted = append(step, deleted...)
	}
	return deleted, nil
}
