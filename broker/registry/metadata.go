package registry

import "encoding/json"

// metadata is the shape of Schema.Metadata.
type metadata struct {
	Tags       map[string][]string `json:"tags"`
	Properties map[string]string   `json:"properties"`
	Sensitive  []string            `json:"sensitive"`
}

// Property returns a property of the schema's metadata, and whether it has that property.
func (c Schema) Property(name string) (string, bool) {
	var read metadata
	_ = json.Unmarshal(c.Metadata, &read) // absent or malformed metadata has no properties
	value, found := read.Properties[name]
	return value, found
}

// checkExtras refuses metadata and rules that no client could read.
func (c Schema) checkExtras() error {
	if !isAbsent(c.Metadata) && json.Unmarshal(c.Metadata, new(metadata)) != nil {
		return Errorf(InvalidSchema, "The metadata must be an object whose tags and properties hold strings.")
	}
	var rules struct{ MigrationRules, DomainRules, EncodingRules []struct{ Name string } }
	if !isAbsent(c.RuleSet) && json.Unmarshal(c.RuleSet, &rules) != nil {
		return Errorf(InvalidRuleSet, "The ruleSet must be an object with lists of rules.")
	}
	return nil
}

// essence decodes JSON without its empty members, which some clients send and others leave out.
func essence(text json.RawMessage) any {
	var value any
	_ = json.Unmarshal(text, &value) // it has been checked, or is absent
	return prune(value)
}

func prune(value any) any {
	switch value := value.(type) {
	case map[string]any:
		//detvet:allow maporder each member is pruned by itself
		for name, member := range value {
			value[name] = prune(member)
			if value[name] == nil {
				delete(value, name)
			}
		}
		if len(value) == 0 {
			return nil
		}
	case []any:
		for i := range value {
			value[i] = prune(value[i])
		}
		if len(value) == 0 {
			return nil
		}
	case bool:
		if !value {
			return nil
		}
	}
	return value
}

// compact returns valid JSON as a record spells it, or nil if it is absent.
func compact(value json.RawMessage) json.RawMessage {
	if isAbsent(value) {
		return nil
	}
	return marshal(value)
}

func isAbsent(value json.RawMessage) bool { return len(value) == 0 || string(value) == "null" }
