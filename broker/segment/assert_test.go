package segment

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/sim/disk/disktest"
)

// Each case makes one mistake in a log of several segments, all of which are synced.
func TestMistakesBreakInvariants(t *testing.T) {
	ignore := func(Position, error) {}
	for _, c := range []struct {
		name, want string
		mistake    func(s *Store)
	}{
		{"active segment not synced", "is reported durable up to byte", func(s *Store) {
			appendRecords(s, s.lastTerm())
			s.newCheckpoint(Position{}, ignore).syncNames()
		}},
		{"older segment not synced", "is reported durable, but " + folder, func(s *Store) {
			s.segments[0].synced--
			s.newCheckpoint(s.checkpointed, ignore).syncNames()
		}},
		{"folder not synced", "its name is change", func(s *Store) {
			s.syncedNameChanges--
			s.newCheckpoint(s.checkpointed, ignore).synced("", nil)
		}},
		{"checkpoint at an older entry", "ends with entry", func(s *Store) {
			s.last--
			s.Checkpoint(ignore)
		}},
		{"checkpoint at an older byte", "ends at byte", func(s *Store) {
			s.active().length--
			s.Checkpoint(ignore)
		}},
		{"applied entry cut", "is about to be cut", func(s *Store) {
			s.WriteAhead(forecastOf(s), false)
			s.ahead[0].Position -= 1000
			s.CutAhead(s.last+2, func(error) {})
		}},
		{"checkpointed entry cut", "before its checkpoint", func(s *Store) {
			s.active().length--
			s.CutAhead(s.last+1, func(error) {})
		}},
		{"active segment removed", "the active segment", func(s *Store) {
			s.assertReleased(len(s.segments), Keep{Offset: s.next})
		}},
		{"segment of the checkpoint removed", "but the checkpoint is", func(s *Store) {
			s.checkpointed.Segment = s.First()
			s.assertReleased(1, Keep{Offset: s.next})
		}},
		{"kept record removed", "but offset 0 must be kept", func(s *Store) {
			s.assertReleased(1, Keep{})
		}},
		{"kept entry removed", "but entry 2 must be kept", func(s *Store) {
			s.assertReleased(1, Keep{Offset: s.next, Index: 2})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := disktest.New(1)
			s := filled(d, 50, 2000)
			checkpointed(t, d, s)

			defer func() {
				got := fmt.Sprint(recover())
				if !strings.HasPrefix(got, invariant.Prefix) || !strings.Contains(got, c.want) {
					t.Errorf("the panic is %q, want a broken invariant with %q", got, c.want)
				}
			}()
			c.mistake(s)
		})
	}
}

// A repair may lengthen an old segment while a checkpoint waits for the disk.
func TestRepairDuringACheckpointBreaksNoInvariant(t *testing.T) {
	d := disktest.New(1)
	s := filled(d, 50, 2000)
	file, _ := s.FileToRepair(s.First())
	s.segments[0].length -= 100

	var at Position
	s.Checkpoint(func(p Position, _ error) { at = p })
	s.Repaired(file)
	d.Run()
	if at.Index != s.Last() {
		t.Errorf("the checkpoint is %+v, want entry %d", at, s.Last())
	}
}
