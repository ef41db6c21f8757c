package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// errNoTopic: the run can go on, but without the workload that wanted the topic.
var errNoTopic = errors.New("there is no topic for it")

// Topics names the topics of the run for the user.
func (r *Run) Topics() string {
	if len(r.config.Topics) == 0 {
		return r.name("*")
	}
	var names []string
	for _, t := range r.topics {
		names = append(names, t.name)
	}
	return strings.Join(names, ", ")
}

// topicFor returns a topic for some workloads. If there is none, it leaves them out, and returns nil.
func (r *Run) topicFor(ctx context.Context, role string, partitions int, users ...Workload) (*topic, error) {
	users = slices.DeleteFunc(users, func(w Workload) bool { return !r.runs(w) })
	if len(users) == 0 {
		return nil, nil
	}
	t, err := r.createTopic(ctx, role, partitions)
	if !errors.Is(err, errNoTopic) {
		return t, err
	}
	for _, w := range users {
		r.leaveOut(w, err)
	}
	return nil, nil
}

// createTopic takes the next topic that the user has named. Without such names it creates one, or has the
// cluster do that. Only a topic that it creates is sure to have the given number of partitions, and no records.
func (r *Run) createTopic(ctx context.Context, role string, partitions int) (*topic, error) {
	if len(r.config.Topics) > 0 {
		if len(r.topics) == len(r.config.Topics) {
			return nil, fmt.Errorf("%w; name more topics", errNoTopic)
		}
		return r.adoptTopic(ctx, r.config.Topics[len(r.topics)])
	}
	if r.cannotCreate == nil {
		t, err := r.requestTopic(ctx, role, partitions, nil)
		// Only the first topic decides, so that a passing failure does not give topics of two kinds.
		if !mayLackRequest(err) || r.log != nil || ctx.Err() != nil {
			return t, err
		}
		r.cannotCreate = err
	}
	if len(r.config.TopicConfigs) > 0 || r.config.Replicas > 0 {
		return nil, fmt.Errorf("give a topic its configs and replicas: %w", r.cannotCreate)
	}
	t, err := r.autoCreateTopic(ctx, role)
	if err != nil {
		return nil, fmt.Errorf("%w, and the cluster creates none on first use: %w; name existing topics with --topics",
			r.cannotCreate, err)
	}
	if r.log == nil {
		r.leftOut = append(r.leftOut, fmt.Sprintf("the topics' configs and partitions: %v; "+
			"the cluster has created the topics on first use", r.cannotCreate))
	}
	return t, nil
}

// createTopicWith creates a topic that is of no use without its configs. If the cluster cannot do that, the
// error is errNoTopic.
func (r *Run) createTopicWith(ctx context.Context, role string, partitions int, configs map[string]string) (*topic, error) {
	if len(r.config.Topics) > 0 {
		return nil, fmt.Errorf("%w, because it needs a new one with configs of its own", errNoTopic)
	}
	if r.cannotCreate != nil {
		return nil, fmt.Errorf("%w: %w", errNoTopic, r.cannotCreate)
	}
	t, err := r.requestTopic(ctx, role, partitions, configs)
	if refusesConfig(err) {
		return nil, fmt.Errorf("%w: %w", errNoTopic, err)
	}
	return t, err
}

// mayLackRequest reports whether an error may mean that the cluster has not implemented a request.
func mayLackRequest(err error) bool {
	refusal, refused := errors.AsType[*kerr.Error](err)
	return err != nil && (!refused || refusal == kerr.UnsupportedVersion || refusal == kerr.UnknownServerError)
}

func refusesConfig(err error) bool {
	return errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidRequest)
}

// requestTopic creates a topic with the user's configs, the given ones, and as many of keepRecords as the
// cluster allows.
func (r *Run) requestTopic(ctx context.Context, role string, partitions int, own map[string]string) (*topic, error) {
	if err := r.lacks(kmsg.CreateTopics); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	var refusal error
	for _, kept := range retentionChoices {
		configs := make(map[string]string)
		for _, name := range kept {
			configs[name] = keepRecords[name]
		}
		maps.Copy(configs, r.config.TopicConfigs)
		maps.Copy(configs, own)
		err := r.sendCreate(ctx, r.name(role), partitions, configs)
		if refusesConfig(err) {
			refusal = cmp.Or(refusal, err)
			continue
		}
		if _, refused := errors.AsType[*kerr.Error](err); refused && !kerr.IsRetriable(err) {
			return nil, err
		}
		r.created = append(r.created, r.name(role)) // after any other error it may exist
		if err != nil {
			return nil, err
		}
		if refusal != nil && r.log == nil {
			r.leftOut = append(r.leftOut, fmt.Sprintf("settings for retention: %s; %v", notAmong(kept), refusal))
		}
		t := r.addTopic(r.name(role), partitions)
		t.settings = configs
		return t, nil
	}
	return nil, refusal
}

func (r *Run) sendCreate(ctx context.Context, name string, partitions int, configs map[string]string) error {
	pointers := make(map[string]*string)
	for key, value := range configs {
		pointers[key] = &value
	}
	replicas := cmp.Or(r.config.Replicas, min(len(r.Brokers()), 3))
	answer, err := r.admin.CreateTopic(ctx, int32(partitions), int16(replicas), pointers, name)
	if errors.Is(err, kerr.InvalidReplicationFactor) && r.config.Replicas == 0 {
		const clustersDefault = -1
		answer, err = r.admin.CreateTopic(ctx, int32(partitions), clustersDefault, pointers, name)
	}
	if err == nil || errors.Is(err, kerr.TopicAlreadyExists) { // the name is random, so that answers a retry
		return nil
	}
	if answer.ErrMessage != "" {
		err = fmt.Errorf("%w %s", err, answer.ErrMessage)
	}
	return fmt.Errorf("create the topic %s: %w", name, err)
}

// autoCreateTopic asks for the metadata of a new topic, as a producer does, until the topic is there.
func (r *Run) autoCreateTopic(ctx context.Context, role string) (*topic, error) {
	name := r.name(role)
	if !slices.Contains(r.created, name) {
		r.created = append(r.created, name)
	}
	partitions, err := r.countPartitions(ctx, name, true)
	if err != nil {
		return nil, err
	}
	return r.addTopic(name, partitions), nil
}

// adoptTopic takes a topic of the user's, and finds where the run's own records will begin.
func (r *Run) adoptTopic(ctx context.Context, name string) (*topic, error) {
	partitions, err := r.countPartitions(ctx, name, false)
	if err != nil {
		return nil, fmt.Errorf("find the topic %s: %w", name, err)
	}
	t := r.addTopic(name, partitions)
	err = r.step(ctx, func(ctx context.Context) error {
		return retry(ctx, func() error { return r.findFirsts(ctx, t) })
	})
	if err != nil {
		return nil, fmt.Errorf("find the end of the topic %s: %w", name, err)
	}
	return t, nil
}

// findFirsts waits while a transaction is open, because that would hide the run's records from committed readers.
func (r *Run) findFirsts(ctx context.Context, t *topic) error {
	if err := r.look(ctx); err != nil {
		return err
	}
	for _, p := range t.partitions {
		t.isolation = api.Isolation_READ_COMMITTED
		stable, failed := r.askEnd(ctx, p, p.leader.Load())
		t.isolation = api.Isolation_READ_UNCOMMITTED
		end, err := r.askEnd(ctx, p, p.leader.Load())
		if err := cmp.Or(failed, err); err != nil {
			return err
		}
		if stable != end {
			return fmt.Errorf("another client writes to partition %d, or has left a transaction open there", p.number)
		}
		p.first = max(end, 0)
	}
	return nil
}

// countPartitions waits for a topic that is being created, but not long for one that the cluster does not know.
func (r *Run) countPartitions(ctx context.Context, name string, create bool) (partitions int, err error) {
	const mostUnknown = 15
	ctx, giveUp := context.WithTimeout(ctx, r.config.Timeout)
	defer giveUp()
	q := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: create}
	unknown := 0
	err = retry(ctx, func() error {
		answer, err := q.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		err = kerr.UnknownTopicOrPartition
		for _, t := range answer.Topics {
			if t.Topic != nil && *t.Topic == name && (t.ErrorCode != 0 || len(t.Partitions) > 0) {
				partitions = len(t.Partitions)
				err = kerr.ErrorForCode(t.ErrorCode)
			}
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			unknown++
		}
		if unknown == mostUnknown || err != nil && !isTransient(err) {
			giveUp()
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	r.config.Partitions = max(r.config.Partitions, partitions) // it paces the readers
	return partitions, within("number of its partitions", partitions, 1, mostPartitions)
}

// hasOldRecords reports whether somebody wrote to a topic before the run.
func (t *topic) hasOldRecords() bool {
	return slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.first > 0 })
}
