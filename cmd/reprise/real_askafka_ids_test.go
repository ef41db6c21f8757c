//go:build linux

package main_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestRealAsKafkaKeepsIDsInAnyOrder(t *testing.T) {
	t.Parallel()
	// With ids from 0, every id is also the number of another node, or of none.
	for _, first := range []int{4, 0} {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			t.Parallel()
			all := kafkaContainersFrom(t, first, "broker,controller", "broker", "broker")
			for _, i := range []int{0, 2, 1} {
				all[i].start(fmt.Sprint("KAFKA_BROKER_RACK=rack", all[i].id))
				all[i].awaitReady()
			}
			var brokers []string
			for _, c := range all {
				brokers = append(brokers, fmt.Sprint(c.id, "@", c.outer))
			}
			for _, c := range all {
				awaitBrokers(t, kafkaAdmin(t, c.outer), brokers...)
			}
			wantIDsInRequests(t, all)

			all[2].Terminate()
			all[2].start()
			awaitBrokers(t, kafkaAdmin(t, all[2].outer), brokers...)
		})
	}
}

// wantIDsInRequests tries the requests that name brokers, on a cluster of three.
func wantIDsInRequests(t *testing.T, all []*kafkaContainer) {
	a, b, c := int32(all[0].id), int32(all[1].id), int32(all[2].id)
	client, err := kgo.NewClient(kgo.SeedBrokers(all[0].outer), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ConsumeTopics("placed"), kgo.ConsumerGroup("readers"), kgo.Rack(fmt.Sprint("rack", b)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	create := func(replicas ...int32) error {
		q := kmsg.NewPtrCreateTopicsRequest()
		q.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: "placed", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		}}
		r, err := q.RequestWith(t.Context(), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(r.Topics[0].ErrorCode)
	}
	awaitReplicas := func(want ...int32) {
		t.Helper()
		processtest.Await(t, fmt.Sprint("the replicas ", want), func() error {
			topics, err := admin.ListTopics(t.Context(), "placed")
			if p := topics["placed"].Partitions[0]; !slices.Equal(p.Replicas, want) || p.Leader != want[0] || len(p.ISR) != len(want) {
				return fmt.Errorf("%+v, %v", p, err)
			}
			return nil
		})
	}

	if err := create(3); !errors.Is(err, kerr.InvalidReplicaAssignment) {
		t.Fatalf("3 is the number of a node, and the id of no broker: %v", err)
	}
	if err := create(c, a, b); err != nil {
		t.Fatal(err)
	}
	awaitReplicas(c, a, b)
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "placed"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if fetches := client.PollFetches(t.Context()); fetches.NumRecords() != 1 {
		t.Fatalf("%d records, %v", fetches.NumRecords(), fetches.Err())
	}

	var moves kadm.AlterPartitionAssignmentsReq
	moves.Assign("placed", 0, []int32{b})
	if r, err := admin.AlterPartitionAssignments(t.Context(), moves); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	awaitReplicas(b)

	for _, id := range []int32{a, b, c} {
		r, err := admin.DescribeBrokerConfigs(t.Context(), id)
		isID := func(config kadm.Config) bool { return config.Key == "node.id" && config.MaybeValue() == fmt.Sprint(id) }
		if err != nil || !slices.ContainsFunc(r[0].Configs, isID) {
			t.Errorf("the configs of broker %d: %+v, %v", id, r, err)
		}
	}
}
