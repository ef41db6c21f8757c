package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// A replica campaigns without end, and its node never warns. A disk stalls for the first second.
func TestAlarmWaitsForASlowDisk(t *testing.T) {
	s := newScene(t)
	r := s.readReplicas()[1]
	r.Role = "pre-candidate"
	check := func() {
		s.noteSlowDisk()
		s.checkAlarm(r)
	}
	s.node.Host.Disk.Stall(s.run.World.Agenda.Now() + env.Second)
	s.look(108, check)
	s.expect("within 10 s of the stall", "")
	s.look(1, check)
	s.expect("one look later", WrongHealth)
}
