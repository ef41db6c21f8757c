package registry

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// Mode says which changes a subject takes.
type Mode string

// The modes.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // as the global mode, it overrides those of subjects
	Import           Mode = "IMPORT"            // schemas bring their ids, and need not be compatible
)

var modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Mode is to modes what Config is to configs.
func (s *State) Mode(subject string, defaultToGlobal bool) (Mode, error) {
	if _, found := s.modes[subject]; !found && subject != "" && !defaultToGlobal {
		return "", Errorf(ModeNotFound, "Subject '%s' has no mode of its own.", subject)
	}
	return s.modeInScope(subject), nil
}

// SetMode decides a change of mode. Without force, an import can begin only where no versions are.
func (s *State) SetMode(subject string, mode Mode, force bool) ([]Record, error) {
	mode = Mode(strings.ToUpper(string(mode)))
	if !slices.Contains(modes, mode) {
		return nil, Errorf(InvalidMode, "The mode %q is none of %v.", mode, modes)
	}
	if err := checkScope(subject); err != nil {
		return nil, err
	}
	if mode == Import && !force && s.modeInScope(subject) != Import {
		occupied := s.latest(subject, false) != nil || subject == "" && len(s.Subjects("", false)) > 0
		if occupied {
			return nil, Errorf(NotPermitted, "Schemas exist already. To import beside them, add force=true.")
		}
	}
	records := []Record{key{Type: keyMode, Subject: subject}.record(modeValue{Mode: mode})}
	if _, found := s.modes[subject]; !found && subject != "" {
		if err := s.checkRoom(records); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// DeleteMode decides the deletion of a mode, and returns that mode.
func (s *State) DeleteMode(subject string) (Mode, []Record, error) {
	old, err := s.Mode(subject, false)
	if err != nil {
		return "", nil, subjectNotFound(subject)
	}
	return old, s.tombstones(key{Type: keyMode, Subject: subject}), nil
}

func (s *State) modeInScope(subject string) Mode {
	if s.modes[""] == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	return cmp.Or(s.modes[subject], s.modes[""], ReadWrite)
}

func (s *State) checkWritable(subject string) error {
	switch mode := s.modeInScope(subject); {
	case mode == ReadWrite, mode == Import:
		return nil
	case subject == "":
		return Errorf(NotPermitted, "The registry is in read-only mode.")
	}
	return Errorf(NotPermitted, "Subject '%s' is in read-only mode.", subject)
}

func (s *State) applyMode(subject string, value []byte) bool {
	var read modeValue
	if json.Unmarshal(value, &read) != nil || !slices.Contains(modes, read.Mode) {
		return false
	}
	s.removeMode(subject)
	s.modes[subject] = read.Mode
	s.stats.Bytes += int64(len(subject))
	return true
}

func (s *State) removeMode(subject string) {
	if _, found := s.modes[subject]; found {
		delete(s.modes, subject)
		s.stats.Bytes -= int64(len(subject))
	}
}
