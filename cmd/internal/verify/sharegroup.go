package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// The group configs that a run sets, and the one that it reads.
const (
	startConfig     = "share.auto.offset.reset"
	isolationConfig = "share.isolation.level"
	lockConfig      = "share.record.lock.duration.ms"
	limitConfig     = "share.delivery.count.limit"
)

// prepareShares leaves the workload out unless the cluster lets its group begin in all partitions.
func (r *Run) prepareShares(ctx context.Context) (err error) {
	if r.leaveOutUnless(ctx, Shares, kmsg.ShareFetch, r.configureShares); !r.runs(Shares) {
		return nil
	}
	r.jobs, err = r.topicFor(ctx, "jobs", min(r.config.Partitions, sharePartitions), Shares)
	if r.jobs == nil {
		return err
	}
	if r.jobs.hasOldRecords() || r.ledger != nil && r.ledger.hasOldRecords() {
		r.leaveOut(Shares, errors.New("its topics must be empty, because the group begins at their start"))
		return nil
	}
	for _, p := range r.partitions() {
		if p.shared = (p.topic == r.jobs || p.topic == r.ledger) && p.number < sharePartitions; p.shared {
			r.shares = append(r.shares, &share{partition: p, finished: map[api.Offset]bool{}})
		}
	}
	if r.leaveOutUnless(ctx, Shares, kmsg.ShareGroupHeartbeat, r.beginShares); !r.runs(Shares) {
		r.shares = nil
	}
	return nil
}

func (r *Run) configureShares(ctx context.Context) error {
	if err := r.alterShareConfigs(ctx, map[string]*string{startConfig: new("earliest"), isolationConfig: new("read_committed")}); err != nil {
		return err
	}
	r.shareGroup = r.name("workers")
	for _, millis := range []string{"2000", "15000"} { // the second is Kafka's usual minimum; any lock will do
		if r.alterShareConfigs(ctx, map[string]*string{lockConfig: &millis}) == nil {
			break
		}
	}
	if r.deliveryLimit = r.readNumber(ctx, kmsg.ConfigResourceTypeGroupConfig, r.shareGroup, limitConfig); r.deliveryLimit == 0 && len(r.Brokers()) > 0 {
		r.deliveryLimit = r.readNumber(ctx, kmsg.ConfigResourceTypeBroker, fmt.Sprint(r.Brokers()[0].ID), "group."+limitConfig)
	}
	if r.deliveryLimit == 0 {
		r.leftOut = append(r.leftOut, "the limit on deliveries: the cluster does not show "+limitConfig)
	}
	return nil
}

// alterShareConfigs sets configs of the share group, and deletes those that are nil.
func (r *Run) alterShareConfigs(ctx context.Context, configs map[string]*string) error {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: r.name("workers")}
	for name, value := range configs {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
		if value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		group.Configs = append(group.Configs, change)
	}
	q := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	response, err := q.RequestWith(ctx, r.client)
	if err != nil || len(response.Resources) != 1 {
		return cmp.Or(err, errors.New("the answer lacks the group"))
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// readNumber returns a config, or 0 if the cluster does not show it.
func (r *Run) readNumber(ctx context.Context, kind kmsg.ConfigResourceType, of, name string) int16 {
	q := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: of, ConfigNames: []string{name}}}}
	response, err := q.RequestWith(ctx, r.client)
	if err != nil || len(response.Resources) != 1 {
		return 0
	}
	for _, c := range response.Resources[0].Configs {
		if c.Name == name && c.Value != nil {
			n, _ := strconv.ParseUint(*c.Value, 10, 15) // 0 if it is no number
			return int16(n)
		}
	}
	return 0
}

// beginShares joins the group and expects all topics, because Kafka serves a partition only once the
// coordinator has assigned it. The topics are still empty, so the first fetches need no place in the history.
func (r *Run) beginShares(ctx context.Context) error {
	q := &kmsg.ShareGroupHeartbeatRequest{GroupID: r.shareGroup, MemberID: r.shareMember, SubscribedTopicNames: []string{r.jobs.name}}
	if r.ledger != nil {
		q.SubscribedTopicNames = append(q.SubscribedTopicNames, r.ledger.name)
	}
	response, err := r.shareBeat(ctx, q)
	if err != nil {
		return err
	}
	if response.Assignment == nil || len(response.Assignment.TopicPartitions) < len(q.SubscribedTopicNames) {
		return fmt.Errorf("the group gets no partitions: %w", kerr.CoordinatorLoadInProgress)
	}
	err = r.look(ctx)
	for _, s := range r.shares {
		if err == nil && s.leader.Load() < 0 {
			err = kerr.LeaderNotAvailable
		} else if err == nil {
			c := r.openSession(s)
			_, err = c.fetch(ctx)
			c.hangUp()
		}
	}
	return err
}

func (r *Run) shareBeat(ctx context.Context, q *kmsg.ShareGroupHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, error) {
	response, err := q.RequestWith(ctx, r.client)
	if err != nil {
		return nil, err
	}
	return response, kerr.ErrorForCode(response.ErrorCode)
}

// removeShareGroup deletes the group and its configs, which would outlive it.
func (r *Run) removeShareGroup(ctx context.Context) error {
	if err := r.alterShareConfigs(ctx, map[string]*string{startConfig: nil, isolationConfig: nil, lockConfig: nil}); err != nil {
		return err
	}
	// The member's session may have ended. If the member stays, the deletion fails.
	_, _ = r.shareBeat(ctx, &kmsg.ShareGroupHeartbeatRequest{GroupID: r.shareGroup, MemberID: r.shareMember, MemberEpoch: -1})
	return errorOnly(r.admin.DeleteGroup(ctx, r.shareGroup))
}
