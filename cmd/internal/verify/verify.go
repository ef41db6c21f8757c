// Package verify runs clients against a real cluster that speaks Kafka's protocol, records what they see in
// one history, and has the checker judge it by named promises. It injects no faults.
//
// A run has a topic for each of its parts, which it creates unless the user names existing ones:
//
//	log     producers with the configured acks, and readers that also ask for the end of the log
//	queue   the input of two consumer groups (classic and KIP-848) whose members come and go, and of an exactly-once pipeline
//	ledger  transactions that commit or abort, the pipeline's output, and committed readers
//	jobs    the input of a share group, which reads the ledger too
//	table   a compacted topic with tombstones, which is read from its start again and again
//	times   batches with unordered timestamps, and searches for those
//
// Provocations are further clients, which make each request themselves: they repeat batches, and go on as zombies.
// docs/design/verify.md has their reasons.
//
// Other writes go through franz-go's producer, with its retries. A failed write counts as unknown, because Kafka may
// answer with an error after an append. Reads are single requests, so that empty answers are judged too.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

const (
	requestTimeout = 5 * time.Second
	retryPause     = 200 * time.Millisecond
)

// Run is a test under way.
type Run struct {
	*Recording
	*cluster
	config Config
	codecs codecs
	// versions are the newest that the clients may use, and served those that the cluster lists.
	versions, served *kversion.Versions
	// created has the topics that the run has created, or may have. It deletes no others.
	created []string
	// cannotCreate is nil unless CreateTopics does not work.
	cannotCreate error
	undeletable  bool
	// The topics queue, ledger and jobs are nil if no workload needs them.
	log, queue, ledger, jobs *topic
	// shareGroup is "" until the group has configs. shareMember subscribes it to its topics.
	shareGroup, shareMember string
	shares                  []*share
	// deliveryLimit is 0 if it is unknown.
	deliveryLimit int16
	sessions      atomic.Uint64
	// leftOut has the reason for each thing that the cluster does not serve.
	leftOut  []string
	refusals refusals

	// The topics table and timed are nil unless the workloads Compaction and Times run.
	table, timed *topic
	searches     searches
	// session is the session timeout of classic members, which the cluster has accepted.
	session time.Duration

	// protocol is the zero value without transactions. provokedGroups are those of the provocations.
	protocol       protocol
	provokedGroups []string
	// tookLateEnd: the cluster has served an EndTxn that arrived during its producer's next transaction.
	tookLateEnd atomic.Bool
	// triedRepeat and triedZombie: the promises unique and fenced have had an occasion.
	triedRepeat, triedZombie atomic.Bool
	// provoking is load for the provocations. It may last a little longer.
	provoking context.Context

	// load ends when workers must begin nothing new, and alive when all clients must close.
	load, alive      context.Context
	stopLoad, cancel context.CancelFunc
	workers          sync.WaitGroup

	// reading is load for the members of groups. It ends when the groups are drained.
	reading     context.Context
	stopReading context.CancelFunc
}

// Result is the outcome of a run.
type Result struct {
	History *histories.History
	Report  checker.Report
	// Promises has all promises that the workloads can test, judged or not.
	Promises []Judgement
	// LeftOut says what the cluster does not serve.
	LeftOut []string
	// Cause is that of the anomalies if the run knows it, or "".
	Cause string
	// Settings has those of the run and its topics, and Refusals the errors in the brokers' answers.
	Settings map[string]string
	Refusals []Refusal
}

// Start creates the topics and starts the clients. They run until Finish or Close, whatever becomes of ctx.
func Start(ctx context.Context, config Config) (*Run, error) {
	if err := config.Check(); err != nil {
		return nil, err
	}
	r := &Run{Recording: NewRecording(), config: config, shareMember: newMemberID(), versions: kversion.Stable()}
	r.alive, r.cancel = context.WithCancel(context.Background())
	r.load, r.stopLoad = context.WithCancel(r.alive)
	r.reading, r.stopReading = context.WithCancel(r.alive)
	if err := r.prepare(ctx); err != nil {
		if left := r.Close(true); left != nil {
			err = fmt.Errorf("%w; %w", err, left)
		}
		return nil, err
	}
	r.begin()
	watcher, _ := r.connect()
	go r.watch(r.alive, watcher)
	r.connectReaders()
	r.startWorkloads()
	return r, nil
}

// startWorkloads divides the rate: a tenth each for queue, jobs, pipeline, transactions and provocations, a twentieth
// each for table and times, and the rest for log.
func (r *Run) startWorkloads() {
	rate := float64(r.config.Rate)
	tenth := rate / 10
	if r.queue != nil {
		rate -= tenth
		r.startProducers(r.queue, tenth)
	}
	if r.runs(Groups) {
		r.startGroup()
	}
	if r.runs(Transactions) {
		rate -= 2 * tenth
		r.startTransactions(tenth)
	}
	if r.runs(Shares) {
		rate -= tenth
		r.startProducers(r.jobs, tenth)
		r.startShares()
	}
	if r.runs(KIP848) {
		r.startHeartbeatGroup()
	}
	if r.runs(Compaction) {
		rate -= tenth / 2
		r.startCompaction(tenth / 2)
	}
	if r.runs(Times) {
		rate -= tenth / 2
		r.startTimes(tenth / 2)
	}
	rate -= r.startProvocations(tenth)
	r.startProducers(r.log, rate)
	for _, p := range r.partitions() {
		r.workers.Go(func() { r.read(p) })
		r.workers.Go(func() { r.probeFailovers(p) })
	}
}

func (r *Run) runs(w Workload) bool { return slices.Contains(r.config.Workloads, w) }

// Finish ends the load, drains the groups, makes the final read, and judges the history. The caller has undone all faults.
// If ctx ends first, the verdict is about what was read until then.
func (r *Run) Finish(ctx context.Context) *Result {
	r.Note(histories.Note{Op: histories.LoadEnded})
	r.stopLoad()
	undrained := r.drainGroups(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.config.RecoveryTime)
	defer cancel()
	context.AfterFunc(ctx, r.cancel)
	r.awaitWorkers(r.config.RecoveryTime / 2)
	unread := r.readFinally()
	_ = r.lookWith(r.alive, r.client, r.noteLeader) // for an election that the watcher has not seen yet
	r.cancel()
	r.workers.Wait()

	result := &Result{LeftOut: append(r.leftOut, r.codecs.leftOut()...), Promises: r.promises()}
	result.Settings = r.describeSettings()
	result.Refusals = r.refusals.list()
	r.noteTopics()
	r.allowUnpromised(result.Promises)
	result.History = r.End()
	result.History.Events = slices.Clone(result.History.Events)            // frees the spare capacity for the checker
	least := checker.Thresholds{Acknowledged: 1, FinalRead: unread == nil} // else one reason stands for all partitions
	least.Delivered = true
	least.Tested = true
	result.Report = checker.Check(result.History, nil, checker.Options{Thresholds: least})
	if unread != nil && errors.Is(ctx.Err(), context.Canceled) {
		result.Weaken("the final read was interrupted")
	} else if unread != nil {
		result.Weaken(fmt.Sprintf("the final read did not end within %v: %v", r.config.RecoveryTime, unread))
	}
	for _, reason := range undrained {
		result.Weaken(reason)
	}
	r.judgePromises(result)
	r.judgeShares(result)
	r.blameLateEnds(result)
	r.judgeSearches(result)
	r.judgeRetention(result)
	return result
}

// awaitWorkers has a limit, so that one partition without a leader does not keep the others from being read.
func (r *Run) awaitWorkers(limit time.Duration) {
	ctx, ended := context.WithTimeout(r.alive, limit)
	go func() {
		r.workers.Wait()
		ended()
	}()
	<-ctx.Done()
}

// Weaken adds a reason for which the run proves too little to pass.
func (r *Result) Weaken(reason string) {
	r.Report.Weaken(reason)
	r.takeStandings()
}

// Close ends all clients. With remove, it deletes the topics and groups that the run has created.
func (r *Run) Close(remove bool) error {
	r.cancel()
	r.workers.Wait()
	if r.cluster == nil {
		return nil
	}
	defer r.client.Close()
	if !remove {
		return nil
	}
	return r.removeAll()
}

// options returns those of a client that notices faults within seconds.
func (r *Run) options(more ...kgo.Opt) []kgo.Opt {
	return slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(r.config.Bootstrap...), kgo.ClientID("reprise-verify"), kgo.DisableClientMetrics(),
		kgo.MaxVersions(r.versions),
		kgo.DialTimeout(requestTimeout), kgo.RequestTimeoutOverhead(requestTimeout), kgo.ProduceRequestTimeout(requestTimeout),
		kgo.MetadataMinAge(retryPause), kgo.MetadataMaxAge(requestTimeout), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.WithCompressor(&r.codecs),
	}, r.config.Options, more)
}

// workerOptions is for a client that lasts through faults, and no longer than the run. Without AlwaysRetryEOF,
// a kill during the first request of a connection would count as a missing login.
func (r *Run) workerOptions(more ...kgo.Opt) []kgo.Opt {
	return append(r.options(more...), r.seeds(r.config.Bootstrap), kgo.AlwaysRetryEOF(), kgo.WithContext(r.alive))
}

// connect returns a worker's client, and a function that closes it before the end of the run.
func (r *Run) connect(options ...kgo.Opt) (*kgo.Client, func()) {
	client, err := kgo.NewClient(r.workerOptions(options...)...)
	return client, r.own(client.CloseAllowingRebalance, err)
}

// own closes a client when the run ends, because an idempotent produce that was sent ignores its context.
func (r *Run) own(closeClient func(), err error) (closeNow func()) {
	if err != nil {
		panic(err) // prepare has tried the caller's options
	}
	stop := context.AfterFunc(r.alive, closeClient)
	return func() {
		if stop() {
			closeClient()
		}
	}
}

// repeat calls step at most once an interval, until it returns false, the load ends or the history is full.
func (r *Run) repeat(interval time.Duration, step func() bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for r.load.Err() == nil && r.Operations() < r.config.MaxOperations() && step() {
		select {
		case <-ticker.C:
		case <-r.load.Done():
		}
	}
}

// retry calls try until it succeeds or ctx ends. It returns the last error from before that end, if there is one.
func retry(ctx context.Context, try func() error) (last error) {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return last
		}
	}
}
