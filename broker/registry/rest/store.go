package rest

import (
	"context"
	"sync"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
)

// Store keeps a registry's state, whose parser must be format.Parser.
type Store interface {
	// Do brings the state up to date, calls decide with exclusive use of it, and appends the records that
	// decide returns as one batch. If the state has changed in between, Do calls decide again. It returns
	// nil once the records of the last call are committed, and never calls decide after it has returned.
	//
	// A *registry.Error reaches the client as it is. Any other error asks the client to try again.
	Do(ctx context.Context, decide func(*registry.State) []registry.Record) error
	// Known calls find as Do would call a decision without records. But while the state cannot be brought
	// up to date, an old state will do if find returns true for it. That suits a schema's id, whose meaning
	// never changes, and lets consumers decode during an outage.
	Known(ctx context.Context, find func(*registry.State) bool) error
}

// Memory is a Store without a topic. It is safe for concurrent use.
type Memory struct {
	mutex sync.Mutex
	state *registry.State
}

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{state: registry.NewState(format.Parser)} }

// Do implements Store. It never fails.
func (m *Memory) Do(_ context.Context, decide func(*registry.State) []registry.Record) error {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	for _, record := range decide(m.state) {
		m.state.Apply(record.Key, record.Value)
	}
	return nil
}

// Known implements Store. It never fails.
func (m *Memory) Known(_ context.Context, find func(*registry.State) bool) error {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	find(m.state)
	return nil
}
