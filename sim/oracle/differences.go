package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// labelled is a saved state of a state machine. The label names the source, such as "in memory".
type labelled struct {
	label string
	data  []byte
}

// stateDifference names the fields in which two saved states of a group differ, with both values.
func stateDifference(id api.GroupID, a, b labelled) string {
	x, errX := restore(id, a.data)
	y, errY := restore(id, b.data)
	if all := statediff.Compare(x.state(), y.state()); all != nil && errX == nil && errY == nil {
		return all.Describe(a.label, b.label)
	}
	return fmt.Sprintf("it has %d bytes %s and %d %s, which first differ at byte %d",
		len(a.data), a.label, len(b.data), b.label, firstDifference(a.data, b.data))
}

// frameDifference describes how two state frames (the snapshots that begin segment files) differ.
func (g *group) frameDifference(a, b labelled) string {
	x, errX := decodeState(a.data)
	y, errY := decodeState(b.data)
	switch {
	case errX != nil:
		return "it does not decode " + a.label
	case errY != nil:
		return "it does not decode " + b.label
	case !slices.Equal(x.machine, y.machine):
		return stateDifference(g.id, labelled{a.label, x.machine}, labelled{b.label, y.machine})
	case !sameConf(x.conf, y.conf):
		return fmt.Sprintf("%s it has %s; %s it has %s", a.label, g.confNames(x.conf), b.label, g.confNames(y.conf))
	}
	return fmt.Sprintf("the list of where each term begins is %v %s, and %v %s", x.starts, a.label, y.starts, b.label)
}

// entryDifference describes how an entry differs from the known entry at its index.
func entryDifference(f, known *segment.Frame) string {
	switch {
	case f.Term != known.Term:
		return fmt.Sprintf("its term is %d instead of %d", f.Term, known.Term)
	case f.Type != known.Type:
		return fmt.Sprintf("its type is %s instead of %s", f.Type, known.Type)
	}
	return fmt.Sprintf("both are of term %d, but their data (%d and %d bytes) differ at byte %d",
		f.Term, len(f.Data), len(known.Data), firstDifference(f.Data, known.Data))
}
