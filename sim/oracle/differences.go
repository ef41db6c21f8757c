package oracle

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/partition"
)

// fact is one value in a saved state. Its name says which one.
type fact struct{ name, value string }

// firstFact describes the first difference between a and b, two saved states of a group's state
// machine. here and there label a and b in the text, for example "in memory".
func firstFact(here string, a []byte, there string, b []byte) string {
	x, y := facts(a), facts(b)
	for _, f := range x {
		switch i := slices.IndexFunc(y, func(g fact) bool { return g.name == f.name }); {
		case i < 0:
			return fmt.Sprintf("%s is %s %s, and missing %s", f.name, f.value, here, there)
		case y[i].value != f.value:
			return fmt.Sprintf("%s is %s %s, and %s %s", f.name, f.value, here, y[i].value, there)
		}
	}
	for _, g := range y {
		if !slices.ContainsFunc(x, func(f fact) bool { return f.name == g.name }) {
			return fmt.Sprintf("%s is %s %s, and missing %s", g.name, g.value, there, here)
		}
	}
	return fmt.Sprintf("%d bytes %s, and %d %s", len(a), here, len(b), there)
}

// mostProducers limits the producers of a partition that facts lists.
const mostProducers = 1000

// facts lists the values of a saved state, by name. It returns nothing for the state of the meta
// group.
func facts(data []byte) (list []fact) {
	add := func(value any, name string, args ...any) {
		list = append(list, fact{fmt.Sprintf(name, args...), fmt.Sprint(value)})
	}
	if consumergroup.IsState(data) {
		s := consumergroup.New(0, 0)
		if s.Restore(data) == nil {
			addGroups(s, add)
		}
	} else if s := partition.New(0, 0); s.Restore(data) == nil {
		add(s.LogStart(), "the log start")
		add(s.End(), "the next offset")
		add(s.Age(), "the log's age in ms")
		add(fmt.Sprintf("%+v", s.Settings()), "the list of settings")
		for _, p := range s.Producers(mostProducers, 0) {
			add(p.Epoch, "the epoch of producer %d", p.ID)
			add(p.LastSequence, "the last sequence of producer %d", p.ID)
			add(p.LastOffset, "the last offset of producer %d", p.ID)
		}
	}
	return list
}

func addGroups(s *consumergroup.State, add func(value any, name string, args ...any)) {
	for _, g := range s.Groups() {
		d, _ := s.Describe(g.Name)
		add(d.Generation, "the generation of group %q", g.Name)
		for _, m := range d.Members {
			add(m.Epoch%api.FencingEpochs, "the epoch of member %d", m.ID)
			add(m.Beats, "the number of heartbeats of member %d", m.ID)
			add(fmt.Sprint(m.Keeps), "the list of partitions that member %d keeps", m.ID)
			add(fmt.Sprint(m.Gives), "the list of partitions that member %d gives up", m.ID)
		}
		for _, o := range d.Offsets {
			add(o.Offset, "the committed offset of group %q in partition %d of topic %d", g.Name, o.Partition.Number, o.Partition.Topic)
		}
	}
}
