package verify

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

const (
	// shortTimeout is that of a transaction that is left to expire.
	shortTimeout = time.Second
	// longestExpiry is how long such a transaction may hold readers back. Kafka looks for it every 10 s.
	longestExpiry = 25 * time.Second
)

// provoker writes transactions that end badly. Each provocation begins with a new epoch, and stops at its first error.
type provoker struct {
	*Run
	// role names its transactional id, and the group for which it stages offsets.
	role string
	// A writer begins on the link old. Its successor and its retries use the link fresh.
	old, fresh *link
	// staged is the last offset that a transaction has got for that group. Each offset is used once.
	staged api.Offset
	random *rand.Rand
	// writers are those of the provocation under way.
	writers []*writer
}

// A stage is how far a transaction has come.
type stage int

const (
	oneRecord    stage = iota // it has one record
	noRequest                 // it has made no request
	added                     // in version 1, a partition is part of it, but has no record
	spread                    // it has several records, in any partitions
	withOffsets               // it has records, and an offset of a group
	offsetsAlone              // it has only that offset
	stages
)

func (r *Run) newProvoker(role string) *provoker {
	return &provoker{Run: r, role: role, old: r.newLink(), fresh: r.newLink()}
}

// replaceWriters, abortTransactions and delayRequests run side by side, so that a slow cluster sees each kind early.
func (r *Run) replaceWriters(rate float64) {
	p := r.newProvoker(zombieRole)
	var deck []func() error
	for at := range stages {
		deck = append(deck, func() error { return p.replace(at) })
	}
	p.playAll(deck, rate)
}

func (r *Run) abortTransactions(rate float64) {
	p := r.newProvoker(aborterRole)
	var deck []func() error
	for at := range stages {
		deck = append(deck, func() error { return p.abort(at) })
	}
	p.playAll(append(deck, p.cutEnd, p.cutEnd), rate)
}

func (r *Run) delayRequests(rate float64) {
	p := r.newProvoker(laggardRole)
	lateCommit := func() error { return p.delayEnd(true) }
	lateAbort := func() error { return p.delayEnd(false) }
	p.playAll([]func() error{lateCommit, lateAbort, p.delayWrite}, rate)
}

func (p *provoker) playAll(deck []func() error, rate float64) {
	provoke(p.Run, p.role, deck, func(provocation func() error, random *rand.Rand) {
		start := time.Now()
		p.play(provocation, random)
		records := 0
		for _, w := range p.writers {
			records += w.records
		}
		p.pace(start, records, rate)
	})
}

func (p *provoker) play(provocation func() error, random *rand.Rand) {
	p.random, p.writers = random, nil
	if provocation() != nil && p.provoking.Err() == nil {
		// The history has the error. An open transaction would hold readers back until the next provocation.
		_, _ = p.take(p.fresh, p.protocol.version2, transactionTimeout)
	}
}

func (p *provoker) take(via *link, version2 bool, timeout time.Duration) (*writer, error) {
	w, err := p.newWriter(via, p.role, version2, timeout)
	p.writers = append(p.writers, w)
	return w, err
}

// anyVersion sometimes chooses version 1 on a cluster that offers version 2, because many libraries know no other.
func (p *provoker) anyVersion() bool { return p.random.IntN(3) > 0 && p.protocol.version2 }

// advance takes the open transaction of a writer to a stage.
func (p *provoker) advance(w *writer, to stage) error {
	records := map[stage]int{oneRecord: 1, spread: 2 + p.random.IntN(2), withOffsets: 2}[to]
	hasOffset := to >= withOffsets
	if hasOffset && !p.runs(Groups) {
		hasOffset, records = false, max(records, 1)
	}
	if to == added {
		return w.addPartition(p.anyPartition())
	}
	for range records {
		if err := p.do(w.write(p.anyPartition())); err != nil {
			return err
		}
	}
	if hasOffset {
		return p.do(p.stageNext(w))
	}
	return nil
}

func (p *provoker) anyPartition() *partition { return pick(p.random, p.ledger.partitions...) }

func (p *provoker) stageNext(w *writer) step {
	p.staged++
	return w.stage(outsider(p.name(p.role)), p.staged)
}

// finish takes the open transaction of a writer to a stage, and ends it there.
func (p *provoker) finish(w *writer, at stage, commit bool) error {
	if err := p.advance(w, at); err != nil {
		return err
	}
	return p.do(w.end(commit))
}

// abort aborts a transaction at a stage, and asks to commit it all the same. Then the writer commits another,
// which must not take anything of the first along.
func (p *provoker) abort(at stage) error {
	version2 := p.anyVersion()
	if at == added {
		version2 = false
	}
	if at == noRequest && !p.protocol.version2 {
		return nil // version 1 has no transaction yet
	}
	w, err := p.take(p.old, version2 || at == noRequest, transactionTimeout)
	if err != nil {
		return err
	}
	staged := p.staged
	if err := p.advance(w, at); err != nil {
		return err
	}
	commit := w.end(true)
	if err := p.do(w.end(false)); err != nil {
		return err
	}
	if p.random.IntN(2) == 0 {
		p.dare(commit, Atomic, "commits after an abort")()
	}
	if err := w.begin(); err != nil {
		return err
	}
	err = p.finish(w, oneRecord, true)
	p.lookForOffsetAbove(staged)
	return err
}

// lookForOffsetAbove shows the checker the offset of the provoker's group, if that is one of an aborted transaction. It
// records no other reads, because a former coordinator of Kafka may tell an old offset.
func (p *provoker) lookForOffsetAbove(rightful api.Offset) {
	if p.staged == rightful {
		return
	}
	group := p.name(p.role)
	offsets, err := p.askOffsets(p.provoking, group, kmsg.OffsetFetchRequestTopic{Topic: p.queue.name, Partitions: []int32{0}})
	if err == nil && offsets[0] > rightful {
		_ = p.fetchOffsets(group) // the history has the error
	}
}

// replace gives the transactional id to a successor, while a transaction is at some stage. Its writer goes on.
func (p *provoker) replace(at stage) error {
	zombie, err := p.take(p.old, p.anyVersion() && at != added, transactionTimeout)
	if err != nil {
		return err
	}
	staged := p.staged
	if err := p.advance(zombie, at); err != nil {
		return err
	}
	aborted := p.Invoke(histories.Call{Op: histories.EndTxn, Txn: zombie.txn})
	successor, err := p.take(p.fresh, zombie.version2, transactionTimeout)
	aborted(histories.Answer{}, err)
	if err != nil {
		return err
	}
	// The zombie's requests come before the successor's transaction, or in the middle of it.
	before := pick(p.random, noRequest, oneRecord)
	if err := p.advance(successor, before); err != nil {
		return err
	}
	p.haunt(zombie, "requests of replaced producers")
	err = p.finish(successor, oneRecord, true)
	p.lookForOffsetAbove(staged)
	return err
}

// haunt lets a writer go on whose transaction is aborted. No request of it can leave a transaction hanging: version 1
// writes only where the marker of the abort has left a higher epoch, or else after the coordinator has agreed.
func (p *provoker) haunt(zombie *writer, what string) {
	steps := []step{zombie.write(cmp.Or(zombie.last, p.anyPartition())), zombie.write(p.anyPartition())}
	if p.runs(Groups) {
		steps = append(steps, p.stageNext(zombie))
	}
	for _, s := range append(steps, zombie.end(true)) {
		p.dare(s, Fenced, what)()
	}
}

// cutEnd closes the connection behind the end of a transaction, and repeats that request on another.
func (p *provoker) cutEnd() error {
	w, err := p.take(p.old, p.anyVersion(), transactionTimeout)
	if err == nil {
		err = p.advance(w, pick(p.random, spread, withOffsets))
	}
	if err != nil {
		return err
	}
	commit := p.random.IntN(abortEvery) > 0
	first, retry := w.endRequest(commit), w.end(commit)
	return p.do(step{retry.call, func() (histories.Answer, error) {
		p.old.cut(kmsg.EndTxn, func() { _, _ = first(p.old) })
		w.via = p.fresh
		return retry.send()
	}})
}

// delayEnd holds the end of a transaction back until its retry has succeeded, and the next transaction has begun.
// That one ends the other way, so it is torn if the late request has ended its first part (KAFKA-17754).
func (p *provoker) delayEnd(commit bool) error {
	w, err := p.take(p.old, p.protocol.version2, transactionTimeout)
	if err == nil {
		err = p.advance(w, oneRecord)
	}
	if err != nil {
		return err
	}
	late := w.endRequest(commit)
	w.via = p.fresh
	if err := p.do(w.end(commit)); err != nil {
		return err
	}
	if err := w.begin(); err != nil {
		return err
	}
	first := p.random.IntN(len(p.ledger.partitions))
	if err := p.do(w.write(p.ledger.partitions[first])); err != nil {
		return err
	}
	answer, err := late(p.old)
	if isDecision(err) {
		p.Occasion(Atomic, "late requests")
	}
	// Version 2 may answer it as the retry that it is, and then leaves the epoch as it was.
	if err == nil && (!w.version2 || answer.ProducerEpoch != w.identity.epoch) {
		p.tookLateEnd.Store(true)
	}
	// A partition that is new to the transaction lets the writer go on, and notice nothing.
	if err := p.do(w.write(p.ledger.partitions[(first+1)%len(p.ledger.partitions)])); err != nil {
		return err
	}
	return p.do(w.end(!commit))
}

// blameLateEnds names the cause of anomalies in the ledger, if the cluster has served a late end of a transaction.
func (r *Run) blameLateEnds(result *Result) {
	elsewhere := func(a checker.Anomaly) bool { return a.Topic != r.ledger.name }
	anomalies := result.Report.Anomalies
	if !r.tookLateEnd.Load() || len(anomalies) == 0 || slices.ContainsFunc(anomalies, elsewhere) {
		return
	}
	result.Cause = "the cluster took a late EndTxn for the end of the producer's next transaction, " +
		"as Kafka does without transaction.version 2 (KAFKA-17754)"
	for i := range result.Promises {
		if result.Promises[i].Broken > 0 {
			result.Promises[i].Cause = result.Cause
		}
	}
}

// delayWrite holds a record or an offset back until its transaction is aborted. A broker that takes it then either
// commits it with the next transaction, or opens one that no coordinator knows, and that hangs (KIP-890).
func (p *provoker) delayWrite() error {
	w, err := p.take(p.old, p.protocol.version2, transactionTimeout)
	if err != nil {
		return err
	}
	staged, to := p.staged, p.anyPartition()
	prepare := func() step { return w.write(to) }
	if p.runs(Groups) && p.random.IntN(2) == 0 {
		prepare = func() step { return p.stageNext(w) }
	}
	if err := p.do(prepare()); err != nil {
		return err
	}
	arrive := p.dare(prepare(), Atomic, "late requests")
	w.via = p.fresh
	if err := p.do(w.end(false)); err != nil {
		w.via = p.old
		arrive() // the operation has begun
		return err
	}
	// Version 1 cannot tell the request from one of the next transaction, so there its client must take a new epoch.
	if w.version2 && p.random.IntN(2) == 0 {
		err = cmp.Or(w.begin(), p.do(w.write(to)))
	} else if w.version2 {
		err = w.begin()
	}
	w.via = p.old
	arrive()
	w.via = p.fresh
	if err == nil && w.version2 {
		err = p.finish(w, oneRecord, true)
	}
	p.lookForOffsetAbove(staged)
	return err
}

// outliveTimeouts lets transactions expire. It rests twice as long as each has held the readers of its partition back.
func (r *Run) outliveTimeouts() {
	p := r.newProvoker(sleeperRole)
	provoke(r, p.role, []func() error{p.expire}, func(provocation func() error, random *rand.Rand) {
		start := time.Now()
		p.play(provocation, random)
		r.pause(max(2*time.Since(start), 4*shortTimeout, interval(float64(r.config.Rate)/100)))
	})
}

// expire waits until the cluster has aborted a transaction, and lets its writer go on. A clock could not tell that
// moment. The stable offset does, because it passes a record only when that record's transaction has ended.
func (p *provoker) expire() error {
	zombie, err := p.take(p.old, p.anyVersion(), shortTimeout)
	if err != nil {
		return err
	}
	to := p.ledger.partitions[len(p.ledger.partitions)-1] // the others never wait for it
	write := zombie.write(to)
	complete := p.Invoke(write.call)
	stored, err := write.send()
	complete(stored, err)
	if err != nil {
		return err
	}
	start := time.Now()
	for wait := shortTimeout; p.pause(wait) && time.Since(start) < longestExpiry; wait = retryPause {
		stable, err := p.askEnd(p.provoking, to, to.leader.Load())
		if err == nil && stable > stored.Offset {
			p.Invoke(histories.Call{Op: histories.EndTxn, Txn: zombie.txn})(histories.Answer{}, nil)
			p.haunt(zombie, "requests of expired producers")
			return nil
		}
	}
	return errNoAnswer
}
