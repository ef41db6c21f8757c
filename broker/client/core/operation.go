package core

import (
	"math"
	"slices"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// Result is the outcome of an operation.
//
//	Err    Definite
//	nil    true      it happened; Response has the answer
//	set    true      it did not happen and never will
//	set    false     it may have happened, or may still
//	nil    false     produced without acknowledgement: sent once, outcome never known
type Result struct {
	Err      *api.Error
	Definite bool
	// Attempts is how many attempts were sent.
	Attempts int
	// Topic is the id of the topic that the operation addressed, 0 if none.
	Topic api.TopicID
	// Successor is set if the operation's offset belongs to a deleted topic, and a new topic has
	// the same name. It is the id of the new topic. The operation then changed nothing.
	Successor api.TopicID
	// Response is the node's answer, nil if the operation did not succeed. After Produce it is the
	// answer to the whole batch, which may hold records of other calls, too.
	Response *api.Response
	// After Produce, Partition and Offset are those of the call's first record.
	Partition api.Partition
	Offset    api.Offset
	// After Fetch, Records holds the records from the requested offset on.
	Records []Record
	// After Fetch, Next is the offset to fetch next. It may lie beyond a gap after Records.
	Next api.Offset
}

// target says which node an operation is for.
type target uint8

const (
	targetAny target = iota
	targetMeta
	targetPartition
	targetNode
)

// effect says whether an operation may be retried after an attempt whose outcome is unknown. Such
// an attempt is called in doubt.
type effect uint8

const (
	// notRepeatable: never retried after an attempt whose outcome is unknown. A change of meta
	// becomes repeatable when it gets an idempotency token; see prepareChange.
	notRepeatable effect = iota
	// repeatable: a second execution changes nothing more.
	repeatable
	// readOnly: the operation changes nothing, so no attempt is ever in doubt.
	readOnly
)

// operation is one request with its attempts, pauses and redirects. Until the operation ends, it
// waits for exactly one thing: the answer to an attempt, the end of a pause, or a look-up of its
// topic.
type operation struct {
	client  *Client
	request *api.Request
	effect  effect
	target  target
	// node is the node to ask if target is targetNode.
	node env.Endpoint
	// topicRef is the part of request that names the topic, nil if there is none.
	topicRef  *api.TopicRef
	partition api.Partition
	// incarnation is the id that the topic must have, 0 for any. It keeps the operation from acting
	// on a re-created topic of the same name.
	incarnation api.TopicID
	// consumerGroup is set for requests to a coordinator; it may be a transactional id. The field
	// partition is then computed from it, once the client knows how many partitions api.GroupsTopic has.
	consumerGroup string
	deadline      env.Time
	// maxWait is how long the request lets a node wait before it answers.
	maxWait env.Time
	// hasFallback: the caller has another way to its goal, so it does not wait for a slow answer.
	hasFallback bool
	// patient: an attempt waits for the client's batches ahead of it, even beyond the deadline. If any node can
	// answer, each gets an ordinary attempt first. Only the client's own operations are patient.
	patient bool

	timer timers.Timer
	// confirmed: a linearizable look-up of the topic was made for this operation. If the look-up
	// did not find the topic, that is final.
	confirmed bool
	// redirect is the node that the last answer named.
	redirect  env.Endpoint
	redirects int
	// unanswered has the nodes that could not answer in this round over all nodes.
	unanswered []env.Endpoint
	failures   int
	attempts   int
	// patience is the least timeout of an attempt. It is set when a change of meta has timed out, and when an
	// answer has come too late.
	patience env.Time
	// earlierMovedUpAt is when an attempt that has failed last moved up in line.
	earlierMovedUpAt env.Time
	// overdue has the ids of the attempts that have timed out. The deadline bounds their number.
	overdue []uint64
	// successor is the id of the new topic, if the operation's topic was deleted and created again.
	successor api.TopicID
	// last is the error of the last attempt. doubt is the error of the last attempt whose outcome
	// is unknown.
	last, doubt *api.Error
	// attempt is the most recent attempt. The operation is waiting for its response, except during
	// a retry backoff or a metadata look-up.
	attempt *attempt
	ended   bool
	done    func(Result)
}

// start checks an operation, counts it against the client's limits, and makes its first attempt.
func (c *Client) start(o *operation, timeout env.Time) {
	done := o.done
	for _, name := range append(topicNames(o.request), o.topicRef.GetName()) {
		if !utf8.ValidString(name) {
			c.refuse(done, notUTF8(name))
			return
		}
	}
	for _, text := range configTexts(o.request) {
		if !utf8.ValidString(text) {
			c.refuse(done, api.Errorf(api.Code_INVALID_CONFIG, "%+q cannot stand in a config: it is not UTF-8", text))
			return
		}
	}
	if !c.admit(0, done) {
		return
	}
	o.done = func(r Result) { c.finish(0, done, r) }
	c.run(o, timeout)
	c.latest = o
}

// topicNames lists the topic names in a request to create a topic or to get metadata. The client
// checks the names, because protobuf strings must be valid UTF-8.
func topicNames(q *api.Request) []string {
	list := []string{q.GetCreateTopic().GetName()}
	for _, ref := range q.GetMetadata().GetTopics() {
		list = append(list, ref.GetName())
	}
	return list
}

// configTexts are the names and values of configs in a request, and the name of their group.
func configTexts(q *api.Request) []string {
	texts := slices.Concat(q.GetAlterTopic().GetUnset(), q.GetAlterSettings().GetUnset(), q.GetAlterGroupConfigs().GetUnset())
	for _, c := range slices.Concat(q.GetCreateTopic().GetConfigs(), q.GetAlterTopic().GetSet(), q.GetAlterSettings().GetSet(), q.GetAlterGroupConfigs().GetSet()) {
		texts = append(texts, c.GetName(), c.GetValue())
	}
	return append(texts, q.GetAlterGroupConfigs().GetGroup(), q.GetDescribeGroupConfigs().GetGroup())
}

// run starts an operation without counting it against the client's limits. The client uses it for
// its own operations.
func (c *Client) run(o *operation, timeout env.Time) {
	if timeout <= 0 {
		timeout = c.config.OperationTimeout
	}
	o.client = c
	o.deadline = c.clock.Now() + maxTime(timeout)
	o.timer.Do = o.sendNow
	o.sendNow()
}

// sendNow makes an attempt, if there is time left and the topic is known.
func (o *operation) sendNow() {
	c := o.client
	now := c.clock.Now()
	if o.ended {
		return
	}
	c.timers.Stop(&o.timer)
	if now >= o.deadline {
		o.expire()
		return
	}
	to, ok := o.chooseNode()
	if !ok {
		return
	}
	o.redirect = ""
	o.attempts++
	if q := o.request.GetFetch(); q != nil {
		q.MaxWaitMs = milliseconds(o.serverWait(o.deadline - now))
	}
	timeout := min(o.deadline-now, c.config.AttemptTimeout+o.maxWait+transferTime(o.batchBytes()))
	if o.effect == readOnly { // prepareChange does this for the others, once their link is open
		timeout = min(o.deadline-now, max(timeout, o.patience))
	}
	o.attempt = c.network.newAttempt(to, o.request, timeout, func(r *api.Response) { o.handleResponse(to, r) })
	o.attempt.retry = o.attempts > 1
	o.attempt.patient = o.patient && (o.target != targetAny || o.failures >= len(c.cluster.endpoints))
	if o.effect == readOnly {
		c.network.transmit(o.attempt)
	} else {
		o.attempt.beforeSend = o.prepareChange
		c.network.transmitWhenOpen(o.attempt)
	}
	if o.target == targetPartition {
		c.silence.watch(o.attempt, leaderWatch{topic: o.topicRef, partition: o.partition, maxWait: o.maxWait, repeatable: o.effect != notRepeatable})
	} else if o.target != targetNode && o.failures > 0 && (o.attempt.held || o.effect != notRepeatable) {
		c.search.watch(o.attempt)
	}
}

// batchBytes returns the size of the batch that an attempt may have to move. If it gave up too early, the node
// would read and send the batch twice.
func (o *operation) batchBytes() int {
	if q := o.request.GetFetch(); q != nil {
		if t := o.client.cluster.topics[q.GetTopic().GetName()]; t != nil {
			return t.batchBytes
		}
	}
	return len(o.request.GetRestoreRecords().GetBatches()) + len(o.request.GetAppendAt().GetBatch())
}

// prepareChange is called when the link for an attempt with side effects is open. By then the node
// has told the cluster level.
//
// A change of meta gets an idempotency token if the cluster honours it. A request that still cannot
// be repeated waits for its answer until the deadline, because there will be no other attempt.
func (o *operation) prepareChange(a *attempt) {
	c := o.client
	// A token would not cover an earlier attempt that was sent without it.
	if o.changesMeta() && o.request.IdempotencyToken == nil && o.doubt == nil && c.cluster.level >= api.IdempotencyLevel {
		o.request.IdempotencyToken = codec.AppendFixed(codec.AppendFixed(nil, c.random.Uint64()), c.random.Uint64())
		o.effect = repeatable
	}
	switch left := o.deadline - a.begunAt; {
	case o.effect == notRepeatable && !o.hasFallback:
		c.network.setTimeout(a, left)
	case o.patience > a.timeout:
		c.network.setTimeout(a, min(left, o.patience))
	}
}

// changesMeta reports whether the operation changes topics, replicas, leaders, nodes, users or ACLs.
func (o *operation) changesMeta() bool {
	return o.target == targetMeta && o.request.GetInitProducer() == nil
}

// serverWait returns how long a node may wait before it answers an attempt. left is the time until
// the operation's deadline. serverWait leaves a part of that time for the answer to arrive.
func (o *operation) serverWait(left env.Time) env.Time {
	return min(o.maxWait, left-min(left/4, o.client.config.AttemptTimeout))
}

// chooseNode chooses the node for the next attempt. It returns false if the operation has to wait
// for a look-up of its topic, or has ended.
func (o *operation) chooseNode() (env.Endpoint, bool) {
	k := o.client.cluster
	if o.topicRef != nil && !o.resolveTopic() {
		return "", false
	}
	switch {
	case o.redirect != "":
		return o.redirect, true
	case o.target == targetNode:
		return o.node, true
	case o.target == targetMeta:
		return k.metaNode(), true
	case o.target == targetPartition:
		return k.leaderNode(k.topics[o.topicRef.Name].partition(o.partition)), true
	}
	if len(o.unanswered) >= len(k.endpoints) {
		o.unanswered = nil
	}
	return k.anyNodeBut(o.unanswered), true
}

// resolveTopic puts the topic's id into the request, and reports whether the request can be sent.
// After an attempt with an unknown outcome it keeps the old id, because otherwise the request could
// take effect on both a deleted topic and its re-created successor.
func (o *operation) resolveTopic() bool {
	c := o.client
	if o.doubt != nil && o.topicRef.Id != 0 {
		return true
	}
	t := c.metadata.topic(o.topicRef.Name)
	if o.consumerGroup != "" && t != nil {
		o.partition = api.GroupShard(o.consumerGroup, len(t.partitions))
	}
	if t != nil && t.id != 0 && o.incarnation != 0 && t.id != o.incarnation {
		return o.topicReplaced(t)
	}
	// For an operation on a whole topic, o.partition is 0, so this checks only that the topic is
	// known.
	if t.partition(o.partition) != nil {
		o.topicRef.Id = uint64(t.id)
		o.confirmed = false
		return true
	}
	switch {
	case t == nil:
		o.end(&api.Response{Error: tooManyTopics()})
	case o.confirmed:
		o.end(&api.Response{Error: t.notFound(o.partition)})
	default:
		c.timers.Set(&o.timer, o.deadline)
		c.metadata.awaitLookUp(t, func(confirmed bool) {
			o.confirmed = o.confirmed || confirmed
			o.sendNow()
		})
	}
	return false
}

// topicReplaced handles a cached topic whose id differs from o.incarnation. If the cached id is
// higher, the topic was deleted and created again, so the operation ends. If it is lower, the cache
// may be outdated, so the client first looks the topic up again.
func (o *operation) topicReplaced(t *topic) bool {
	if t.id < o.incarnation && !o.confirmed {
		t.forget(t.id)
		return o.resolveTopic()
	}
	o.successor = t.id
	o.end(&api.Response{Error: api.Errorf(api.Code_UNKNOWN_TOPIC_OR_PARTITION,
		"the topic %q was deleted and made again, and the offset belongs to the former one; begin the new one at its start", t.name)})
	return false
}

// handleResponse processes the result of an attempt: the operation ends, or continues with another
// attempt.
func (o *operation) handleResponse(from env.Endpoint, r *api.Response) {
	if r.Error == nil {
		if o.target == targetMeta {
			o.client.cluster.metaSilent = false
		}
		o.end(r)
		if o.target == targetPartition {
			o.client.metadata.refreshIfStale(o.topicRef.Name, from)
		}
		return
	}
	code := r.Error.Code
	if code == api.Code_TIMED_OUT && o.changesMeta() {
		// Each attempt waits twice as long as the last, or a slow cluster would answer none in time.
		o.patience = 2 * o.attempt.timeout
	}
	if code == api.Code_TIMED_OUT && !o.attempt.answered {
		o.awaitLateAnswer(o.attempt)
	}
	if r.Recorded {
		o.doubt = nil // the refusal holds for the earlier attempts, too
	}
	o.earlierMovedUpAt, o.attempt = o.movedUpAt(), nil
	// Keep the previous attempt's error if the deadline has cut this attempt short, because that
	// error is more informative. But always record an error that leaves the outcome in doubt.
	if doubt := !code.Definite() && o.effect != readOnly; o.last == nil || doubt || o.client.clock.Now() < o.deadline {
		o.last = r.Error
	}
	o.noteDoubt(r.Error)
	o.noteError(from, r.Error)
	switch {
	case code == api.Code_UNKNOWN_TOPIC_OR_PARTITION && o.topicRef != nil && o.doubt == nil && o.consumerGroup == "":
		// The topic was deleted (and perhaps created again), or the node does not know it yet. A
		// coordinator means a topic in the request's offsets, because api.GroupsTopic is never deleted.
		o.client.cluster.topics[o.topicRef.Name].forget(api.TopicID(o.topicRef.Id))
	case pauseOf(r) > 0:
		o.client.timers.Set(&o.timer, min(o.deadline, o.client.clock.Now()+pauseOf(r)))
		return
	case o.isFinal(r.Error), o.doubt != nil && o.effect == notRepeatable:
		o.end(r)
		return
	}
	o.retry(from, r.Error)
}

// awaitLateAnswer makes the operation more patient if an attempt that has timed out is answered after all. Otherwise
// a cluster on slow disks would answer no attempt in time. A timeout alone is no reason, because the request may have
// been lost, and a longer wait would then only prolong a failover.
func (o *operation) awaitLateAnswer(late *attempt) {
	c := o.client
	o.overdue = append(o.overdue, late.id)
	c.network.overdue[late.id] = func() {
		o.patience = max(o.patience, 2*(c.clock.Now()-late.begunAt))
		a := o.attempt
		if a != nil && !a.held && a.to == late.to && a.timeout < o.patience {
			c.network.setTimeout(a, min(o.deadline-a.begunAt, o.patience))
		}
	}
}

// isFinal reports whether an error ends the operation.
func (o *operation) isFinal(err *api.Error) bool {
	if o.target == targetNode {
		isProbe := o.request.GetDescribeNode().GetEvenIfRecovering()
		return !err.Code.Retriable() || isProbe && IsSignOfLife(err)
	}
	return o.client.cluster.isFinal(err)
}

// noteDoubt stores the error of an attempt that may have changed something.
func (o *operation) noteDoubt(err *api.Error) {
	if !err.Code.Definite() && o.effect != readOnly {
		o.doubt = err
	}
}

// retry makes the next attempt: immediately after a redirect, and after a pause otherwise. Too many
// redirects in a row lead to a pause, too.
func (o *operation) retry(from env.Endpoint, err *api.Error) {
	c := o.client
	hint := env.Endpoint(err.LeaderAddress)
	if o.target != targetNode && hint != "" && hint != from && o.redirects < c.config.Limits.Redirects {
		o.redirects++
		o.redirect = hint
		o.sendNow()
		return
	}
	o.redirects = 0
	o.failures++
	c.timers.Set(&o.timer, min(o.deadline, c.clock.Now()+c.backoff.pause(o.failures)))
}

// noteError updates the view of the cluster after an error.
func (o *operation) noteError(from env.Endpoint, err *api.Error) {
	switch o.target {
	case targetNode:
	case targetPartition:
		o.client.metadata.notePartitionError(o.topicRef, o.partition, from, err)
	default:
		o.client.cluster.noteError(from, err)
		if cannotAnswer(err.Code) && !slices.Contains(o.unanswered, from) {
			o.unanswered = append(o.unanswered, from)
		}
	}
}

func (o *operation) expire() {
	err := o.last
	switch {
	case err == nil && o.topicRef != nil:
		err = api.Errorf(api.Code_NOT_LEADER, "the topic %q was not found in time; %s", o.topicRef.Name, o.client.cluster.whyNoLeader(o.topicRef.Name))
	case err == nil:
		err = api.Errorf(api.Code_NOT_LEADER, "no node was asked before the time was over, of %d that are known", len(o.client.cluster.endpoints))
	case !err.Code.Definite() || !err.Code.Retriable():
		// The last attempt's error is reported as it is.
	default:
		err = api.Errorf(err.Code, "gave up after %d attempts; the last: %s", o.attempts, err.Message)
	}
	o.end(&api.Response{Error: o.client.cluster.addForeign(err)})
}

func (o *operation) end(r *api.Response) {
	o.ended = true
	o.client.timers.Stop(&o.timer)
	for _, id := range o.overdue {
		delete(o.client.network.overdue, id)
	}
	result := Result{Attempts: o.attempts, Definite: true, Successor: o.successor}
	if o.topicRef != nil {
		result.Topic = api.TopicID(o.topicRef.Id)
	}
	if r.Error == nil {
		result.Response = r
	} else {
		result.Err, result.Definite = finalError(r.Error, o.doubt)
		result.Definite = result.Definite || o.effect == readOnly // a read changes nothing
	}
	o.done(result)
}

func milliseconds(t env.Time) int32 {
	return int32(min(max(0, t/env.Millisecond), math.MaxInt32))
}
