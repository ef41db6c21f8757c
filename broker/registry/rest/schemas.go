package rest

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
)

// schemaBody is a schema in a request or an answer.
type schemaBody struct {
	Subject    string               `json:"subject,omitempty"`
	Version    registry.Version     `json:"version,omitempty"`
	ID         registry.ID          `json:"id,omitempty"`
	GUID       string               `json:"guid,omitempty"`
	Type       format.Type          `json:"schemaType,omitempty"`
	References []registry.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage      `json:"metadata,omitempty"`
	RuleSet    json.RawMessage      `json:"ruleSet,omitempty"`
	Text       string               `json:"schema,omitempty"`
	Deleted    bool                 `json:"deleted,omitempty"`
	MaxID      registry.ID          `json:"maxId,omitempty"`
}

// schemaText is an answer that is sent as it is.
type schemaText string

// schemaList is an answer that is sent as a list of schemaBody.
type schemaList []registry.Entry

func bodyOf(e registry.Entry) schemaBody {
	body := schemaBody{
		Subject: e.Subject, Version: e.Version, ID: e.ID, GUID: e.GUID, Deleted: e.Deleted,
		References: e.References, Metadata: e.Metadata, RuleSet: e.RuleSet, Text: e.Text,
	}
	if e.Type != format.Avro {
		body.Type = e.Type
	}
	return body
}

// formatted returns the body of an entry, with its schema in the format that the request asks for.
// Like Confluent's registry, it ignores a format that does not apply.
func (c *call) formatted(s *registry.State, e registry.Entry) schemaBody {
	switch wanted := c.query.Get("format"); {
	case wanted == "resolved" && e.Type == format.Avro:
		e.Schema = s.Resolved(e.Schema)
	case wanted == "serialized" && e.Type == format.Protobuf:
		// A schema that does not parse here stays as it is. The client that registered it can read it.
		if parsed, err := s.Parse(e.Schema); err == nil {
			e.Text = parsed.(*format.Schema).Serialized()
		}
	}
	return bodyOf(e)
}

// uses returns the versions that have the path's id or GUID.
func (c *call) uses(s *registry.State) ([]registry.Entry, error) {
	if c.guid != "" {
		return s.ByGUID(c.guid)
	}
	return s.ByID(c.id)
}

// authorizeUses returns the uses of a schema that the client may read. It fails if there are none.
func (c *call) authorizeUses(uses []registry.Entry) ([]registry.Entry, error) {
	first := uses[0].Subject
	uses = c.readable(uses)
	if len(uses) == 0 {
		c.denial = &Report{Denied: true, Operation: Read, Subject: first}
		return nil, registry.Errorf(codeForbidden, "The user may not read any subject that has this schema.")
	}
	return uses, nil
}

func (c *call) getSchema() (any, error) {
	var body schemaBody
	var uses []registry.Entry
	var unknown error
	err := c.store.Known(c.request.Context(), func(s *registry.State) bool {
		uses, unknown = c.uses(s)
		if unknown != nil {
			return false
		}
		body = c.formatted(s, registry.Entry{ID: uses[0].ID, GUID: uses[0].GUID, Schema: uses[0].Schema})
		if c.flag("fetchMaxId") {
			body.MaxID = s.Stats().HighestID
		}
		return true
	})
	if err := cmp.Or(err, unknown); err != nil {
		return nil, err
	}
	uses, err = c.authorizeUses(uses)
	if err != nil {
		return nil, err
	}
	// A deserializer names its subject to select a context, and to learn the version. It may be wrong
	// about the subject, for example in a mirrored topic.
	for _, e := range uses {
		if e.Subject == c.subjectParameter("subject") && !e.Deleted {
			body.Subject = e.Subject
			body.Version = e.Version
		}
	}
	return body, nil
}

// listedUses returns the uses of a schema that belong into a list.
func (c *call) listedUses(deleted bool) ([]registry.Entry, error) {
	uses, err := read(c, c.uses)
	if err == nil {
		uses, err = c.authorizeUses(uses)
	}
	return slices.DeleteFunc(uses, func(e registry.Entry) bool { return e.Deleted && !deleted }), err
}

func (c *call) listSubjectsOfSchema() (any, error) {
	uses, err := c.listedUses(c.flag("deleted"))
	subjects := pick(uses, func(e registry.Entry) string { return e.Subject })
	return page(c, slices.Compact(subjects)), err
}

func (c *call) listVersionsOfSchema() (any, error) {
	type place struct {
		Subject string           `json:"subject"`
		Version registry.Version `json:"version"`
	}
	uses, err := c.listedUses(c.flag("deleted"))
	return page(c, pick(uses, func(e registry.Entry) place { return place{e.Subject, e.Version} })), err
}

func (c *call) listIDsOfSchema() (any, error) {
	type contextID struct {
		Context string      `json:"context"`
		ID      registry.ID `json:"id"`
	}
	uses, err := c.listedUses(true)
	ids := pick(uses, func(e registry.Entry) contextID { return contextID{".", e.ID} })
	return page(c, slices.Compact(ids)), err
}

func (c *call) listSchemas() (any, error) {
	if c.query.Get("ruleType") != "" {
		return nil, registry.Errorf(registry.NotPermitted, "This registry does not support the parameter ruleType.")
	}
	deleted := c.flag("deleted")
	entries, err := read(c, func(s *registry.State) (entries []registry.Entry, _ error) {
		for _, subject := range s.Subjects(c.subjectParameter("subjectPrefix"), deleted) {
			versions, _ := s.Versions(subject, deleted) // the subject exists
			if c.flag("latestOnly") {
				versions = versions[len(versions)-1:]
			}
			entries = append(entries, versions...)
		}
		return entries, nil
	})
	return schemaList(page(c, c.readable(entries))), err
}
