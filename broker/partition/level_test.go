package partition

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
)

// At cluster level 0, Save writes the old format, which does not store the cluster level. Once the
// level is raised, it survives Save and Restore. Restore refuses a newer format with ErrNewer.
func TestLevel(t *testing.T) {
	s := New(0, 1<<20)
	if v := s.Save()[0]; v != versionWithoutLevel {
		t.Errorf("at level 0 the version is %d", v)
	}
	s.Apply(command.EncodeLevel(command.Tag{Origin: 1, Number: 2}, 3, 1))
	saved := s.Save()
	if s.Level() != 1 || saved[0] != versionWithoutLedger {
		t.Errorf("level %d, saved as version %d", s.Level(), saved[0])
	}
	back := New(0, 0)
	if err := back.Restore(saved); err != nil || back.Level() != 1 {
		t.Errorf("level %d is back, %v", back.Level(), err)
	}
	saved[0] = stateVersion + 1
	if err := back.Restore(saved); !errors.Is(err, command.ErrNewer) {
		t.Error(err)
	}
}

// Below its level, a roll is refused and changes nothing, as in the releases that do not know it.
func TestRollNeedsItsLevel(t *testing.T) {
	s, roll := New(RollLevel-1, 1<<20), EncodeRoll(Tag{Origin: 1, Number: 2}, 1000)
	if got, want := hex.EncodeToString(roll), "01050102e807"; got != want {
		t.Errorf("a roll is %s, want %s", got, want)
	}
	before := s.Save()
	if out := s.Apply(roll); !out.Above || out.Code != api.Code_INVALID_REQUEST || s.Rolls(roll) || !bytes.Equal(s.Save(), before) {
		t.Errorf("below its level: %+v", out)
	}
	s.Apply(command.EncodeLevel(Tag{}, 0, RollLevel))
	if out := s.Apply(roll); out.Above || out.Code != api.Code_OK || !s.Rolls(roll) || s.Rolls(append(roll, 0)) {
		t.Errorf("at its level: %+v", out)
	}
}
