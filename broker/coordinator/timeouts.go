package coordinator

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// clockEvery is how often the clock is logged while a transaction is open. A restart of all replicas
// makes a timeout longer by about this much.
const clockEvery api.Milliseconds = 1000

// clock reads the shard's clock, by which transactions time out. It runs with the leader's uptime, so
// wall clocks do not affect it. Commands carry its readings, and followers count on from the last one.
// So a change of the leader restarts no timeout.
func (s *Shard) clock() api.Milliseconds { return s.cluster.Uptime() + s.clockAhead }

// followClock sets the clock to the last reading in the log.
func (s *Shard) followClock() { s.clockAhead = s.state.Transactions().Clock() - s.cluster.Uptime() }

// checkTransactions moves every transaction towards its end, whether or not a client waits for it.
func (s *Shard) checkTransactions() {
	state := s.state.Transactions()
	s.ending.expire(s.cluster.Uptime())
	s.fetching.expire(s.cluster.Uptime())
	for _, name := range slices.Sorted(maps.Keys(s.deliveries)) {
		if t, _ := state.Get(name); !t.Phase.Prepared() {
			delete(s.deliveries, name)
		}
	}
	for i, t := range state.Active() {
		switch {
		case s.checking[t.Name]:
		case t.Phase.Prepared():
			if s.deliver(t).missing == 0 {
				s.proposeOwn(t, transaction.Advance)
			}
		case s.clock()-t.Opened > t.Timeout:
			s.traceMark("transaction timed out")
			s.proposeOwn(t, transaction.Interrupt)
		}
		if i == 0 && len(s.checking) == 0 && s.clock()-state.Clock() >= clockEvery {
			s.proposeOwn(t, transaction.Advance)
		}
	}
}

// proposeOwn proposes a command that no client has asked for. If it fails, the next check repeats it.
func (s *Shard) proposeOwn(t transaction.Status, action transaction.Action) {
	s.checking[t.Name] = true
	s.proposeChange(&transaction.Command{Action: action, Name: t.Name, Number: t.Number}, func(*api.Response) {
		delete(s.checking, t.Name)
	})
}
