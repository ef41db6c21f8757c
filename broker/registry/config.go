package registry

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// Config holds the settings of a subject, or of the whole registry. Zero values are not set.
type Config struct {
	Level     Level `json:"compatibilityLevel,omitempty"`
	Normalize *bool `json:"normalize,omitempty"`
	// Group names a property of the metadata. Only versions that agree in it must be compatible.
	Group string `json:"compatibilityGroup,omitempty"`
	Unsupported
}

// Unsupported has the settings of Confluent's registry that this one lacks. They cannot be set. Where a
// topic brings them along, new versions are refused, since they would lack metadata or rules unnoticed.
type Unsupported struct {
	Alias            string          `json:"alias,omitempty"`
	ValidateFields   bool            `json:"validateFields,omitempty"`
	Policy           string          `json:"compatibilityPolicy,omitempty"`
	DefaultMetadata  json.RawMessage `json:"defaultMetadata,omitempty"`
	OverrideMetadata json.RawMessage `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet,omitempty"`
}

// Config returns the config of a subject, or of the whole registry if subject is "". Without
// defaultToGlobal, it fails for a subject that has no config of its own.
func (s *State) Config(subject string, defaultToGlobal bool) (Config, error) {
	own, found := s.configs[subject]
	switch {
	case subject == "" || defaultToGlobal:
		return s.configInScope(subject), nil
	case !found:
		return Config{}, Errorf(ConfigNotFound, "Subject '%s' has no config of its own.", subject)
	}
	own.Level = s.configInScope(subject).Level // clients expect every config to have one
	return own, nil
}

// SetConfig decides a change of the settings that update sets. The subject need not exist.
func (s *State) SetConfig(subject string, update Config) ([]Record, error) {
	update.Level = Level(strings.ToUpper(string(update.Level)))
	if update.Level != "" && !slices.Contains(levels, update.Level) {
		return nil, Errorf(InvalidLevel, "The compatibility level %q is none of %v.", update.Level, levels)
	}
	if err := cmp.Or(checkScope(subject), update.checkSupported(), s.checkWritable(subject)); err != nil {
		return nil, err
	}
	if update.Level == "" && update.Normalize == nil && update.Group == "" {
		return nil, Errorf(InvalidLevel, "The config sets none of compatibility, normalize and compatibilityGroup.")
	}
	old, found := s.configs[subject]
	merged := update.over(old)
	// Karapace and Redpanda cannot load a config without a level.
	merged.Level = cmp.Or(merged.Level, s.configInScope(subject).Level)
	records := []Record{key{Type: keyConfig, Subject: subject}.record(merged)}
	if !found || len(merged.Group) > len(old.Group) {
		if err := s.checkRoom(records); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// DeleteConfig decides the deletion of a config, and returns that config.
func (s *State) DeleteConfig(subject string) (Config, []Record, error) {
	old, err := s.Config(subject, false)
	if err != nil {
		return Config{}, nil, subjectNotFound(subject)
	}
	if err := s.checkWritable(subject); err != nil {
		return Config{}, nil, err
	}
	return old, s.tombstones(key{Type: keyConfig, Subject: subject}), nil
}

func (s *State) configInScope(subject string) Config {
	config := s.configs[subject].over(s.configs[""])
	config.Level = cmp.Or(config.Level, DefaultLevel)
	return config
}

func (s *State) applyConfig(subject string, value []byte) bool {
	var config Config
	if json.Unmarshal(value, &config) != nil || config.Level != "" && !slices.Contains(levels, config.Level) {
		return false
	}
	s.removeConfig(subject)
	s.configs[subject] = config
	s.stats.Bytes += int64(len(subject) + len(config.Group))
	return true
}

func (s *State) removeConfig(subject string) {
	if old, found := s.configs[subject]; found {
		delete(s.configs, subject)
		s.stats.Bytes -= int64(len(subject) + len(old.Group))
	}
}

// over returns c, with the settings of base where c has none.
func (c Config) over(base Config) Config {
	c.Level = cmp.Or(c.Level, base.Level)
	c.Normalize = cmp.Or(c.Normalize, base.Normalize)
	c.Group = cmp.Or(c.Group, base.Group)
	if c.checkSupported() == nil {
		c.Unsupported = base.Unsupported
	}
	return c
}

func (c Config) normalizes() bool { return c.Normalize != nil && *c.Normalize }

func (u Unsupported) checkSupported() error {
	objects := []json.RawMessage{u.DefaultMetadata, u.OverrideMetadata, u.DefaultRuleSet, u.OverrideRuleSet}
	hasObject := slices.ContainsFunc(objects, func(object json.RawMessage) bool { return essence(object) != nil })
	if hasObject || u.Alias != "" || u.ValidateFields || u.Policy != "" && u.Policy != "STRICT" {
		return Errorf(NotPermitted, "This registry does not support a config with alias, validateFields, "+
			"compatibilityPolicy, or default or override metadata or rules. "+
			"If a config has one of them, delete that config.")
	}
	return nil
}

// checkScope is like CheckSubject, but lets "" stand for the whole registry.
func checkScope(subject string) error {
	if subject == "" {
		return nil
	}
	return CheckSubject(subject)
}
