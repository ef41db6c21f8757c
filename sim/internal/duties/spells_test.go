package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// Each character is a look: the fact is true (.), false (_), or true and followed by misses (x) or a success (o).
func TestOnlyMissesInARowAreNeglect(t *testing.T) {
	for looks, want := range map[string]bool{
		".xxx...":   true,
		".x.x.xxxx": true,
		".xx......": false,
		".xxx..":    false,
		".xxx._...": false,
		".xxox....": false,
	} {
		all, got := newSpells(), false
		for _, look := range looks {
			if all.turn(); look == '_' {
				continue
			}
			s := all.holds(fact{what: "owes"})
			if got = got || s.isNeglected(); look != '.' {
				s.note(look == 'o')
				s.note(look == 'o')
			}
		}
		if got != want {
			t.Errorf("%s: neglected is %t", looks, got)
		}
	}
}

// The looks are written as above, for two facts side by side.
func TestStreakJoinsTheMissesOfSpells(t *testing.T) {
	const gap = 3
	for looks, want := range map[[2]string]bool{
		{".x..._.x...", "....x......"}: true,
		{".x..._.x.._", "....x......"}: false,
		{".x..._.x...", "..x........"}: false,
		{".x...o.x...", "....x......"}: false,
	} {
		all, joint, got := newSpells(), streak{}, false
		for now := range looks[0] {
			all.turn()
			for _, row := range looks {
				if row[now] == '_' {
					continue
				}
				s := all.holds(fact{what: row})
				if got = got || joint.isNeglected(s, env.Time(now), gap); row[now] != '.' {
					s.note(row[now] == 'o')
					joint.note(row[now] == 'o')
				}
			}
		}
		if got != want {
			t.Errorf("%s: neglected is %t", looks, got)
		}
	}
}

func TestSpellAgesAfterItsGrace(t *testing.T) {
	s, f := newSpells(), fact{what: "is due"}
	look := func(grace ticks, times int) (age ticks) {
		for range times {
			s.allow(grace)
			s.turn()
			age = s.holds(f).age
		}
		return age
	}
	if age := look(0, 6); age != 5*lookEvery {
		t.Errorf("on quick disks, the age after six looks is %d", age)
	}
	if age := look(3*lookEvery, 6); age != 2*lookEvery {
		t.Errorf("with a grace of three looks, the age after six further ones is %d", age)
	}
}
