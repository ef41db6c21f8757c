package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// prepare connects, finds out what the cluster serves, and creates the topics.
func (r *Run) prepare(ctx context.Context) (err error) {
	if err := r.countRefusals(); err != nil {
		return err
	}
	if err := r.step(ctx, r.greet); err != nil {
		return fmt.Errorf("connect to %s: %w", strings.Join(r.config.Bootstrap, ","), err)
	}
	if err := r.lacks(kmsg.Produce); err != nil {
		return fmt.Errorf("%w, without which no client can write and read records", err)
	}
	r.adaptRecords()
	if r.log, err = r.createTopic(ctx, "log", r.config.Partitions); err != nil {
		return err
	}
	idempotent := r.serves(ctx, "idempotence", func(ctx context.Context) error { return r.initProducer(ctx) })
	r.leaveOutUnless(ctx, Groups, kmsg.JoinGroup, r.tryGroupsInAnyVersion)
	r.leaveOutUnless(ctx, Transactions, kmsg.EndTxn, r.fenceWriters)
	r.log.leaderAck, r.log.plain = r.config.LeaderAck, r.config.LeaderAck || r.config.NoIdempotence || !idempotent
	r.leaveOutUnless(ctx, KIP848, kmsg.ConsumerGroupHeartbeat, r.tryHeartbeats)
	if r.queue, err = r.topicFor(ctx, "queue", r.config.Partitions, Groups, KIP848); err != nil {
		return err
	}
	if r.runs(Groups) {
		r.groups = append(r.groups, r.name("group"))
	}
	if r.runs(KIP848) {
		r.groups = append(r.groups, r.name(heartbeatRole))
	}
	if r.ledger, err = r.topicFor(ctx, "ledger", r.config.Partitions, Transactions); err != nil {
		return err
	}
	if r.runs(Transactions) {
		r.ledger.isolation, r.ledger.plain, r.transactors = api.Isolation_READ_COMMITTED, !idempotent, r.transactionalIDs()
		if r.runs(Groups) {
			r.groups = append(r.groups, r.name("pipeline"))
		}
	}
	if err := r.prepareShares(ctx); err != nil {
		return err
	}
	if err := r.prepareCompaction(ctx); err != nil {
		return err
	}
	if err := r.prepareTimes(ctx); err != nil {
		return err
	}
	for _, t := range r.topics {
		t.plain = t.plain || !idempotent
	}
	if err := r.step(ctx, r.awaitLeaders); err != nil {
		return err
	}
	if *r.log.id.Load() == [16]byte{} {
		if err := r.avoidTopicIDs(); err != nil {
			return err
		}
	}
	if err := r.readSettings(ctx); err != nil {
		return err
	}
	return r.prepareProvocations(ctx)
}

// step runs a function within the timeout.
func (r *Run) step(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	return do(ctx)
}

// greet connects, and learns the brokers.
func (r *Run) greet(ctx context.Context) error {
	if err := r.shakeHands(ctx); err != nil {
		return err
	}
	client, err := kgo.NewClient(r.options()...)
	if err != nil {
		return err
	}
	r.cluster = newCluster(client, r.config.Prefix+"-"+strings.ToLower(rand.Text()[:6]), r.Recording)
	return retry(ctx, func() error { return r.look(ctx) })
}

// serves tries a feature, and names it as left out if the cluster refuses it or is not ready in time.
func (r *Run) serves(ctx context.Context, feature string, try func(context.Context) error) bool {
	var refusal error
	err := r.step(ctx, func(ctx context.Context) error {
		return retry(ctx, func() error {
			err := try(ctx)
			if isTransient(err) {
				return err
			}
			refusal = err
			return nil
		})
	})
	if err = cmp.Or(err, refusal); err != nil {
		r.leftOut = append(r.leftOut, fmt.Sprintf("%s: %v", feature, err))
	}
	return err == nil
}

// isTransient includes a refused connection, which franz-go does not retry.
func isTransient(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	return network || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err)
}

// leaveOutUnless keeps a workload if the cluster lists the request that it needs, and try succeeds.
func (r *Run) leaveOutUnless(ctx context.Context, w Workload, needs kmsg.Key, try func(context.Context) error) {
	probe := func(ctx context.Context) error {
		if err := r.lacks(needs); err != nil {
			return err
		}
		return try(ctx)
	}
	if r.runs(w) && !r.serves(ctx, string(w), probe) {
		r.config.Workloads = slices.DeleteFunc(slices.Clone(r.config.Workloads), func(other Workload) bool { return other == w })
	}
}

// leaveOut names a workload as left out, and does not run it.
func (r *Run) leaveOut(w Workload, why error) {
	r.leftOut = append(r.leftOut, fmt.Sprintf("%s: %v", w, why))
	r.config.Workloads = slices.DeleteFunc(slices.Clone(r.config.Workloads), func(other Workload) bool { return other == w })
}

// initProducer asks for a producer id. With a transactional id, that ends the id's open transaction.
func (r *Run) initProducer(ctx context.Context, options ...kgo.Opt) error {
	if err := r.lacks(kmsg.InitProducerID); err != nil {
		return err
	}
	client, closeClient := r.connect(options...)
	defer closeClient()
	id, _, err := client.ProducerID(ctx)
	if err == nil && id < 0 {
		return errors.New("the cluster gives no producer ids")
	}
	return err
}

// awaitLeaders waits until the topics can be read.
func (r *Run) awaitLeaders(ctx context.Context) error {
	err := retry(ctx, func() error {
		err := r.look(ctx)
		for _, p := range r.partitions() {
			if err == nil {
				_, err = r.askEnd(ctx, p, p.leader.Load())
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("reach the leaders of the topics, at the addresses that the brokers advertise: %w", err)
	}
	return nil
}

// removeAll deletes the groups and topics that the run has created. A group goes only after the sessions of members
// that could not leave it.
func (r *Run) removeAll() (err error) {
	remove := func(name string, request kmsg.Key, gone error, try func(context.Context) error) {
		if !r.lists(request) {
			r.undeletable = true
			return
		}
		failed := r.step(context.Background(), func(ctx context.Context) error {
			ctx, giveUp := context.WithCancel(ctx)
			defer giveUp()
			return retry(ctx, func() error {
				last := try(ctx)
				if errors.Is(last, gone) {
					return nil
				}
				if !isTransient(last) && !errors.Is(last, kerr.NonEmptyGroup) {
					giveUp()
				}
				return last
			})
		})
		if errors.Is(failed, kerr.TopicDeletionDisabled) || errors.Is(failed, kerr.UnsupportedVersion) {
			r.undeletable = true
		} else if failed != nil {
			err = cmp.Or(err, fmt.Errorf("topics or groups named %s are left, because %s could not be deleted: %w", r.name("*"), name, failed))
		}
	}
	for _, group := range slices.Concat(r.groups, r.provokedGroups) {
		remove(group, kmsg.DeleteGroups, kerr.GroupIDNotFound, func(ctx context.Context) error {
			return errorOnly(r.admin.DeleteGroup(ctx, group))
		})
	}
	if r.shareGroup != "" {
		remove(r.shareGroup, kmsg.DeleteGroups, kerr.GroupIDNotFound, r.removeShareGroup)
	}
	for _, name := range r.created {
		remove(name, kmsg.DeleteTopics, kerr.UnknownTopicOrPartition, func(ctx context.Context) error {
			return errorOnly(r.admin.DeleteTopic(ctx, name))
		})
	}
	return err
}

// Undeletable reports whether Close has left topics or groups, because the cluster cannot delete any.
func (r *Run) Undeletable() bool { return r.undeletable }

func errorOnly[T any](_ T, err error) error { return err }
