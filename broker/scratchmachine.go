package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
)

// scratchMachine implements replica.Scratch. Like groupMachine, it learns its kind from the saved state.
type scratchMachine struct {
	group api.GroupID
	apply func(index api.Index, data []byte, sum uint32) int32
	save  func() []byte
}

// newScratch implements replica.Config.NewScratch.
func (g *group) newScratch() replica.Scratch { return &scratchMachine{group: g.id} }

// Restore implements replica.Scratch.
func (m *scratchMachine) Restore(saved []byte) error {
	switch {
	case m.group == api.MetaGroup:
		s := meta.New()
		m.save, m.apply = s.Save, func(_ api.Index, data []byte, _ uint32) int32 { s.Apply(data); return 0 }
		return s.Restore(saved)
	case consumergroup.IsState(saved):
		s := consumergroup.New(0, 0)
		m.save, m.apply = s.Save, func(_ api.Index, data []byte, _ uint32) int32 { return s.Apply(data).Count }
		return s.Restore(saved)
	default:
		s := partition.New(0, 0)
		m.save, m.apply = s.Save, func(i api.Index, data []byte, sum uint32) int32 { return s.ApplySummed(i, data, sum).Count }
		return s.Restore(saved)
	}
}

// Apply implements replica.Scratch.
func (m *scratchMachine) Apply(index api.Index, data []byte, sum uint32) int32 {
	return m.apply(index, data, sum)
}

// Save implements replica.Scratch.
func (m *scratchMachine) Save() []byte { return m.save() }
