package recovery

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/meta"
)

func TestIsSole(t *testing.T) {
	for _, test := range []struct {
		name     string
		replicas []meta.Replica
		want     bool
	}{
		{"one replica here", []meta.Replica{{Node: 1}}, true},
		{"one replica elsewhere", []meta.Replica{{Node: 2}}, false},
		{"two replicas", []meta.Replica{{Node: 1}, {Node: 2}}, false},
		{"moving away", []meta.Replica{{Node: 1, Removing: true}, {Node: 2, Adding: true}}, true},
		{"moving here", []meta.Replica{{Node: 1, Adding: true}, {Node: 2, Removing: true}}, false},
		{"moved here", []meta.Replica{{Node: 1}, {Node: 2, Removing: true}}, true},
	} {
		if got := isSole(test.replicas, 1); got != test.want {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}
