package duties

import "testing"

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
