package verify

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// provocationPause is the least time from the start of a provocation to that of its client's next one.
const provocationPause = 100 * time.Millisecond

// overtime is how long the provocations may outlast the load, while a promise that needs them is untested.
const overtime = 15 * time.Second

// Each of these roles names a transactional id and a group.
const (
	zombieRole  = "zombie"
	aborterRole = "aborter"
	laggardRole = "laggard"
	sleeperRole = "sleeper"
	memberRole  = "former-member"
)

func (r *Run) provokerNames() (names []string) {
	for _, role := range [...]string{zombieRole, aborterRole, laggardRole, sleeperRole, memberRole} {
		names = append(names, r.name(role))
	}
	return names
}

// protocol is what a cluster offers of Kafka's protocol for transactions.
type protocol struct {
	// version2: every transaction has an epoch of its own (KIP-890), so that the cluster can tell a late request.
	version2 bool
	// namesMembers: offsets that join a transaction name the member of their group (KIP-447).
	namesMembers bool
}

// prepareProvocations finds out which provocations are safe.
func (r *Run) prepareProvocations(ctx context.Context) error {
	if r.runs(Groups) {
		r.provokedGroups = r.provokerNames()
	}
	if !r.runs(Transactions) {
		return nil
	}
	// A guess would not do: version 1 on a cluster that offers version 2 has a flaw that its users need not have.
	err := r.step(ctx, func(ctx context.Context) error {
		return retry(ctx, func() error { return r.askProtocol(ctx) })
	})
	if err == nil && !r.sendsLate() {
		r.leftOut = append(r.leftOut, "late requests: without transaction.version 2 they need --risk-hanging")
	}
	return err
}

func (r *Run) askProtocol(ctx context.Context) error {
	q := kmsg.NewPtrApiVersionsRequest()
	q.ClientSoftwareName, q.ClientSoftwareVersion = "reprise-verify", "1"
	versions, err := q.RequestWith(ctx, r.client)
	if err != nil {
		return err
	}
	serves := func(key kmsg.Key, version int16) bool {
		return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == key.Int16() && k.MaxVersion >= version
		})
	}
	enabled := slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	})
	r.protocol.version2 = enabled && serves(kmsg.Produce, 12) && serves(kmsg.EndTxn, 5) && serves(kmsg.TxnOffsetCommit, 5)
	r.protocol.namesMembers = serves(kmsg.TxnOffsetCommit, 3)
	return nil
}

// sendsLate reports whether requests may arrive after the end of their transaction.
func (r *Run) sendsLate() bool { return r.protocol.version2 || r.config.RiskHanging }

// startProvocations starts the clients that do on purpose what others do only after a fault. It returns how much
// of the rate they use, which is at most the given one.
func (r *Run) startProvocations(rate float64) (used float64) {
	var stop context.CancelFunc
	r.provoking, stop = context.WithCancel(r.alive)
	r.workers.Go(func() {
		defer stop()
		<-r.load.Done()
		r.awaitFirstOccasions()
	})
	start := func(client func(rate float64)) {
		used += rate / 4
		r.workers.Go(func() { client(rate / 4) })
	}
	if !r.log.plain {
		start(r.repeatBatches)
	}
	if r.runs(Transactions) {
		start(r.replaceWriters)
		start(r.abortTransactions)
		r.workers.Go(r.outliveTimeouts) // it writes a few records a minute
	}
	if r.runs(Transactions) && r.sendsLate() {
		start(r.delayRequests)
	}
	if r.runs(Groups) {
		r.workers.Go(r.outliveMembers)
	}
	return used
}

// awaitFirstOccasions lets a short run, or one whose faults left no calm, test unique and fenced all the same.
// It ends well before Finish stops waiting for the workers.
func (r *Run) awaitFirstOccasions() {
	lacksOne := func() bool {
		hasZombies := r.runs(Groups) || r.runs(Transactions)
		return !r.log.plain && !r.triedRepeat.Load() || hasZombies && !r.triedZombie.Load()
	}
	end := time.Now().Add(min(overtime, r.config.RecoveryTime/4))
	for lacksOne() && time.Now().Before(end) && r.alive.Err() == nil {
		time.Sleep(provocationPause)
	}
}

// provoke plays the provocations of a client. Each pass has them all, in an order from the seed, so that a short
// run misses none by chance. The first of the deck, which is a quick one, begins the first pass.
//
// Each provocation gets random numbers of its own, so that an error in one does not change the later ones.
func provoke[P any](r *Run, client string, deck []P, play func(P, *rand.Rand)) {
	order := rand.New(rand.NewPCG(r.config.Seed, prng.HashString(client)))
	deck = slices.Clone(deck)
	for played := 0; r.provoking.Err() == nil && r.Operations() < r.config.MaxOperations(); played++ {
		begun := time.Now()
		if played%len(deck) == 0 {
			rest := deck
			if played == 0 {
				rest = deck[1:]
			}
			order.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		}
		play(deck[played%len(deck)], rand.New(rand.NewPCG(order.Uint64(), 0)))
		r.pause(provocationPause - time.Since(begun))
	}
}

// pause waits, and reports whether the provocations go on.
func (r *Run) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-r.provoking.Done():
	}
	return r.provoking.Err() == nil
}

// pace waits until the records that a client has written since some time are within its rate.
func (r *Run) pace(since time.Time, records int, rate float64) {
	r.pause(time.Duration(records)*interval(rate) - time.Since(since))
}

// newBatch returns a batch of new records, and adds their values to the call.
func (r *Run) newBatch(p *partition, call *histories.Call, records int, producer batch.Producer) []byte {
	all := make([]*kgo.Record, records)
	for i := range all {
		all[i] = r.newRecord(p, call)
	}
	data, err := encodeBatch(all, producer)
	if err != nil {
		panic(err) // Config.Check has limited the size
	}
	return data
}

// fencedOff completes an operation that had to be refused, and was. The history has it as failed.
type fencedOff struct{ code api.Code }

func (f fencedOff) Error() string { return f.code.String() }

// fences has the errors by which a cluster says that a producer or member is no longer the owner.
var fences = map[*kerr.Error]api.Code{
	kerr.ProducerFenced:           api.Code_PRODUCER_FENCED,
	kerr.InvalidProducerEpoch:     api.Code_PRODUCER_FENCED,
	kerr.InvalidProducerIDMapping: api.Code_PRODUCER_FENCED,
	kerr.InvalidTxnState:          api.Code_PRODUCER_FENCED,
	kerr.TransactionAbortable:     api.Code_PRODUCER_FENCED,
	kerr.UnknownMemberID:          api.Code_MEMBER_FENCED,
	kerr.IllegalGeneration:        api.Code_MEMBER_FENCED,
	kerr.FencedMemberEpoch:        api.Code_MEMBER_FENCED,
	kerr.StaleMemberEpoch:         api.Code_MEMBER_FENCED,
	kerr.FencedInstanceID:         api.Code_MEMBER_FENCED,
}

// fenceOf returns the history's code for an error of fences.
func fenceOf(err error) (api.Code, bool) {
	refusal, _ := errors.AsType[*kerr.Error](err)
	code, isFence := fences[refusal]
	return code, isFence
}

// isDecision reports whether the cluster has either served a request or fenced its sender. Any other error says
// nothing about what it would have done.
func isDecision(err error) bool {
	_, isFence := fenceOf(err)
	return err == nil || isFence
}

// dare begins an operation that the cluster may fence. It returns the function that sends it, and then notes an
// occasion of the promise.
func (r *Run) dare(s step, promise, what string) (send func()) {
	complete := r.Invoke(s.call)
	return func() {
		answer, err := s.send()
		decided := isDecision(err)
		if code, isFence := fenceOf(err); isFence {
			err = fencedOff{code}
		}
		complete(answer, err)
		if decided {
			r.Occasion(promise, what)
		}
		if decided && promise == Fenced {
			r.triedZombie.Store(true)
		}
	}
}

// step is an operation that has not begun. send makes its requests.
type step struct {
	call histories.Call
	send func() (histories.Answer, error)
}

// do performs an operation that ought to succeed.
func (r *Run) do(s step) error {
	complete := r.Invoke(s.call)
	answer, err := s.send()
	complete(answer, err)
	return err
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }
