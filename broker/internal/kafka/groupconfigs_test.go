package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

var (
	ofGroup      = configResource{kmsg.ConfigResourceTypeGroupConfig, "g"}
	ofAllBrokers = configResource{kind: kmsg.ConfigResourceTypeBroker}
)

func TestSessionsFollowTheConfigsOfTheirGroup(t *testing.T) {
	c := newTestCluster(t)
	k := c.coordinator(1)
	q := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "m", SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	beatAfter := func(seconds env.Time) string {
		c.Run(seconds * env.Second)
		r := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](k, q)
		q.MemberEpoch = r.MemberEpoch
		return fmt.Sprint(r.ErrorCode, r.HeartbeatIntervalMillis)
	}
	k.editConfigs(ofGroup, setting("consumer.session.timeout.ms", "60000"), setting("consumer.heartbeat.interval.ms", "9000"))
	wantText(t, "join", beatAfter(1), "0 9000")
	wantText(t, "beyond the default session", beatAfter(55), "0 9000")
	k.editConfigs(ofAllBrokers, setting("group.consumer.session.timeout.ms", "4000"))
	k.editConfigs(ofGroup, configEdit{Name: "consumer.session.timeout.ms", Op: kmsg.IncrementalAlterConfigOpDelete})
	wantText(t, "at the old pace", beatAfter(9), "0 2000")
	wantText(t, "beyond the new session", beatAfter(5), "25 0")
}

func TestSettingsBoundClassicSessions(t *testing.T) {
	k := newTestCluster(t).coordinator(1)
	join := func(session int32) int16 {
		q := joinAs("")
		q.SessionTimeoutMillis = session
		return roundTrip[*kmsg.JoinGroupResponse](k, q).ErrorCode
	}
	sessions := []int32{499, 500, 6000, 3_600_000, 3_600_001}
	wantText(t, "by default", mapped(sessions, join), "[26 26 79 26 26]")
	k.editConfigs(ofAllBrokers, setting("group.min.session.timeout.ms", "500"), setting("group.max.session.timeout.ms", "3600000"))
	wantText(t, "with settings", mapped(sessions, join), "[26 79 79 79 26]")
}

func TestGroupConfigsNeedPermissionsOnTheGroup(t *testing.T) {
	k := newTestCluster(t).connect(1, Config{})
	for operation, want := range map[api.Acl_Operation]string{api.Acl_READ: "30 30", api.Acl_DESCRIBE_CONFIGS: "0 30", api.Acl_ALTER_CONFIGS: "30 0"} {
		k.may = func(n access.Need) bool {
			return n == access.Need{Operation: operation, Resource: api.Acl_GROUP, Name: "g"}
		}
		got := fmt.Sprint(k.describeConfigs(ofGroup).ErrorCode, k.editConfigs(ofGroup, setting("share.delivery.count.limit", "3")))
		wantText(t, operation.String(), got, want)
	}
}
