package cleaner

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestKeyMapAgreesWithGoMap(t *testing.T) {
	m, want := keyMap{base: 1 << 40, salt: 12345}, make(map[digest]api.Offset)
	for i := range api.Offset(30_000) {
		key := digestOf(fmt.Append(nil, i*i%20_011))
		last, known := want[key]
		if m.hasLater(key, last-1) != known || m.hasLater(key, last) || m.count != len(want) {
			t.Fatalf("step %d: the map has %d of %d keys, and %v for the offset %d", i, m.count, len(want), m.find(key), last)
		}
		m.put(key, m.base+i)
		want[key] = m.base + i
	}
}
