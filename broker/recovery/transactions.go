package recovery

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// Transaction is a transaction that was open in a log that is kept.
type Transaction struct {
	// Name is the transactional id, or "" if no survivor knows it.
	Name     string
	Producer api.ProducerID
	Number   uint64
	Commit   bool
	// Forgotten: it is aborted although it may have committed. The surveys have the outcome of a later
	// transaction of its producer, but not its own.
	Forgotten bool
	// OpenIn names the partitions and shards in which the recovery ends it.
	OpenIn []string
}

type openTransaction struct {
	Producer api.ProducerID
	Epoch    api.Epoch
	Number   uint64
}

// outcomes has the latest ended transactions of each producer, ascending by number.
type outcomes map[api.ProducerID][]outcome

type outcome struct {
	Number uint64 `json:"N"`
	Commit bool   `json:"C"`
}

// maxOutcomes limits the outcomes of one producer. A partition may be so many transactions behind.
const maxOutcomes = 10_000

func (o outcomes) add(producer api.ProducerID, next outcome) {
	if i, known := o.search(producer, next.Number); !known {
		list := slices.Insert(o[producer], i, next)
		o[producer] = list[max(0, len(list)-maxOutcomes):]
	}
}

func (o outcomes) addDecision(t transaction.Status) {
	if t.Number != 0 && t.Phase != transaction.Ongoing {
		o.add(t.Marker.ID, outcome{uint64(t.Number), t.Phase == transaction.PrepareCommit || t.Phase == transaction.CompleteCommit})
	}
}

func (o outcomes) search(producer api.ProducerID, number uint64) (int, bool) {
	return slices.BinarySearchFunc(o[producer], number, func(o outcome, n uint64) int { return cmp.Compare(o.Number, n) })
}

// arbiter gives each open transaction one outcome for all its participants.
type arbiter struct {
	// evidence has the markers first. A marker proves that its decision was committed, whereas a
	// decision at the end of a shard's log may have been replaced on the lost nodes.
	evidence []outcomes
	names    map[api.ProducerID]string
	ended    []Transaction
	// places has the index in ended of each transaction. Its keys have no epoch.
	places map[openTransaction]int
}

func newArbiter(surveys []*Survey) *arbiter {
	a := &arbiter{names: make(map[api.ProducerID]string), places: make(map[openTransaction]int)}
	for _, s := range surveys {
		a.evidence = append(a.evidence, s.Markers)
	}
	return a
}

// addCoordinator adds what the best log of a shard knows.
func (a *arbiter) addCoordinator(state *transaction.State, decisions outcomes) {
	latest := outcomes{}
	for _, t := range state.All() {
		a.names[t.Holder.ID], a.names[t.Marker.ID] = t.Name, t.Name
		latest.addDecision(t)
	}
	a.evidence = append(a.evidence, latest, decisions)
}

// end reports whether a transaction that is open in a participant commits.
func (a *arbiter) end(producer api.ProducerID, number uint64, participant string) bool {
	key := openTransaction{Producer: producer, Number: number}
	if _, known := a.places[key]; !known {
		a.places[key] = len(a.ended)
		a.ended = append(a.ended, a.decide(producer, number))
	}
	t := &a.ended[a.places[key]]
	t.OpenIn = append(t.OpenIn, participant)
	return t.Commit
}

func (a *arbiter) decide(producer api.ProducerID, number uint64) Transaction {
	t := Transaction{Name: a.names[producer], Producer: producer, Number: number}
	for _, o := range a.evidence {
		i, known := o.search(producer, number)
		if known {
			t.Commit, t.Forgotten = o[producer][i].Commit, false
			break
		}
		t.Forgotten = t.Forgotten || i < len(o[producer])
	}
	return t
}
