package consumergroup

import (
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/command"
)

// At cluster level 0, Save writes the old format, which does not store the cluster level. Once the
// level is raised, it survives Save and Restore. Restore refuses a newer format with ErrNewer.
func TestLevel(t *testing.T) {
	s := New(0, 1<<20)
	if v := s.Save()[1]; v != versionWithoutLevel {
		t.Errorf("at level 0 the version is %d", v)
	}
	s.Apply(command.EncodeLevel(command.Tag{Origin: 1, Number: 2}, 3, 1))
	saved := s.Save()
	if s.Level() != 1 || saved[1] != versionWithoutKafka {
		t.Errorf("level %d, saved as version %d", s.Level(), saved[1])
	}
	back := New(0, 0)
	if err := back.Restore(saved); err != nil || back.Level() != 1 {
		t.Errorf("level %d is back, %v", back.Level(), err)
	}
	saved[1] = stateVersion + 1
	if err := back.Restore(saved); !errors.Is(err, command.ErrNewer) {
		t.Error(err)
	}
}
