package simtest_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

// caller sends single requests, and retries nothing.
type caller struct {
	*simtest.Cluster
	conn net.Conn
}

func (k caller) call(q kmsg.Request) (kmsg.Response, error) {
	var size [4]byte
	if _, err := k.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(k.conn, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(k.conn, frame); err != nil {
		return nil, err
	}
	a, body := q.ResponseKind(), frame[4:]
	if a.IsFlexible() {
		body = body[1:]
	}
	return a, a.ReadFrom(body)
}

// errorsIn returns the codes in a response, at any depth, that are not 0.
func errorsIn(v reflect.Value) (codes []int16) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Name == "ErrorCode" && v.Field(i).Int() != 0 {
				codes = append(codes, int16(v.Field(i).Int()))
			}
			codes = append(codes, errorsIn(v.Field(i))...)
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, errorsIn(v.Index(i))...)
		}
	}
	return codes
}

func produceOf(acks int16) *kmsg.ProduceRequest {
	record := kmsg.Record{Length: 6}
	b := kmsg.RecordBatch{Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1}
	b.Records = record.AppendTo(nil)
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.AppendTo(nil)}}},
	}}
}

func commitOf(offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}}
}

// withCaller runs a process that makes its calls while a fault waits for a request.
func withCaller(t *testing.T, fault string, calls func(caller), then func(*simtest.Cluster)) {
	f, err := simtest.ParseFault(fault + ",from=start,at=0s,for=5s")
	if err != nil {
		t.Fatal(err)
	}
	config := simtest.Config{Nodes: 1, Seed: 1, NoShrink: true, Topics: jobs, Schedule: []simtest.Fault{f}}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		c.Go("app", func(ctx context.Context, _ *client.Client) error {
			time.Sleep(time.Second)
			conn, err := simtest.Dialer(ctx)(ctx, "tcp", c.Addresses()[0])
			if err == nil {
				calls(caller{c, conn})
			}
			return err
		})
		c.Wait()
		then(c)
	})
}

func TestProduceTakesEffectAsTheTableSays(t *testing.T) {
	t.Parallel()
	for _, row := range answers.Of(kmsg.Produce) {
		fault := textOf(row)
		withCaller(t, fault, func(k caller) {
			begun := time.Now()
			a, err := k.call(produceOf(-1))
			late := time.Since(begun) >= 5*time.Second
			if (err != nil) != (row.Effect == answers.Lost) || late != (row.Effect == answers.Delayed) {
				k.Errorf("%s: the call ends after %v with %v", fault, time.Since(begun), err)
			}
			if err == nil && a.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != row.Error.Code {
				k.Errorf("%s: the answer is %+v", fault, a)
			}
		}, func(c *simtest.Cluster) {
			if stored := len(c.Records("jobs")); (stored == 0) != (row.Effect == answers.Refused) {
				c.Errorf("%s: %d records are stored", fault, stored)
			}
		})
	}
}

func TestCommitTakesEffectAsTheTableSays(t *testing.T) {
	t.Parallel()
	for _, row := range answers.Of(kmsg.OffsetCommit) {
		if row.Error.Code == 0 {
			continue
		}
		fault := textOf(row)
		withCaller(t, fault, func(k caller) {
			lookup := &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}
			_, unfound := k.call(lookup)
			a, failed := k.call(commitOf(7))
			offsets, unread := k.call(&kmsg.OffsetFetchRequest{Version: 5, Group: "g"})
			if err := errors.Join(unfound, failed, unread); err != nil {
				k.Fatalf("%s: %v", fault, err)
			}
			committed := len(offsets.(*kmsg.OffsetFetchResponse).Topics) > 0
			codes := errorsIn(reflect.ValueOf(a))
			if !slices.Equal(codes, []int16{row.Error.Code}) || committed != (row.Effect == answers.Failed) {
				k.Errorf("%s: the answer is %+v, and the offsets are %+v", fault, a, offsets)
			}
		}, func(*simtest.Cluster) {})
	}
}

// The gateway chooses the code of these rows, so a change there could make the table wrong.
func TestNodesRefuseAsTheTableSays(t *testing.T) {
	t.Parallel()
	for _, request := range []kmsg.Key{kmsg.TxnOffsetCommit, kmsg.EndTxn, kmsg.ShareFetch, kmsg.ShareAcknowledge} {
		for _, row := range answers.Of(request) {
			if row.Native == 0 {
				continue
			}
			withCaller(t, textOf(row), func(k caller) {
				if got := k.errorsOf(request); !slices.Equal(got, []int16{row.Error.Code}) {
					k.Errorf("%s: the errors are %v", textOf(row), got)
				}
			}, func(*simtest.Cluster) {})
		}
	}
}

// errorsOf sends a request for partition 0 of jobs, after those that it needs first.
func (k caller) errorsOf(request kmsg.Key) []int16 {
	must := func(q kmsg.Request) kmsg.Response {
		a, err := k.call(q)
		if err != nil {
			k.Fatalf("%T: %v", q, err)
		}
		return a
	}
	must(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	metadata := must(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("jobs")}}})
	id := metadata.(*kmsg.MetadataResponse).Topics[0].TopicID
	group, member := new("g"), new("AAAAAAAAAAAAAAAAAAAAAQ")
	var q kmsg.Request = &kmsg.ShareFetchRequest{
		Version: 1, GroupID: group, MemberID: member, MaxBytes: 1000, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	}
	switch request {
	case kmsg.EndTxn:
		q = &kmsg.EndTxnRequest{TransactionalID: "app", Commit: true}
	case kmsg.TxnOffsetCommit:
		q = &kmsg.TxnOffsetCommitRequest{TransactionalID: "app", Group: "g", Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "jobs", Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)},
		}}
	default:
		must(&kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: *group, MemberID: *member, SubscribedTopicNames: []string{"jobs"},
		})
		time.Sleep(time.Second) // the run sets the start of the group
	}
	if request == kmsg.ShareAcknowledge {
		must(q)
		accept := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
		q = &kmsg.ShareAcknowledgeRequest{
			Version: 1, GroupID: group, MemberID: member, ShareSessionEpoch: 1,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{
				{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: accept}}},
			},
		}
	}
	return errorsIn(reflect.ValueOf(must(q)))
}

func TestErrorsOfFollowersNeedAllAcks(t *testing.T) {
	t.Parallel()
	for _, row := range answers.Of(kmsg.Produce) {
		if row.When != answers.AllAcks {
			continue
		}
		withCaller(t, textOf(row), func(k caller) {
			if a, err := k.call(produceOf(1)); err != nil || errorsIn(reflect.ValueOf(a)) != nil {
				k.Errorf("%s: acks=1 gets %+v, %v", textOf(row), a, err)
			}
		}, func(*simtest.Cluster) {})
	}
}

func TestLateMetadataHitsAStartOnlyFromTheStart(t *testing.T) {
	t.Parallel()
	for _, fromWork := range []bool{false, true} {
		config := withFault(simtest.LoseAnswer, "")
		config.Schedule[0] = simtest.Fault{Kind: simtest.LoseAnswer, Request: "Metadata", FromWork: fromWork}
		simtest.Run(t, config, func(c *simtest.Cluster) {
			c.Go("app", func(ctx context.Context, _ *client.Client) error {
				time.Sleep(10 * time.Second) // the faults stop waiting for the program's start
				connect := func() caller {
					conn, _ := simtest.Dialer(ctx)(ctx, "tcp", c.Addresses()[0])
					return caller{c, conn}
				}
				_, starting := connect().call(new(kmsg.MetadataRequest))
				_, refused := connect().call(produceOf(-1))
				_, working := connect().call(new(kmsg.MetadataRequest))
				if (starting == nil) != fromWork || refused != nil || working == nil {
					c.Errorf("FromWork is %t, and the calls end with %v, %v and %v", fromWork, starting, refused, working)
				}
				return nil
			})
			c.Wait()
		})
	}
}

func textOf(row answers.Row) string {
	kind := map[answers.Effect]simtest.Kind{
		answers.Refused: simtest.RefuseRequest, answers.Failed: simtest.FailAnswer,
		answers.Delayed: simtest.DelayAnswer, answers.Lost: simtest.LoseAnswer,
	}[row.Effect]
	return simtest.Fault{Kind: kind, Request: answers.Name(row.Request), Error: row.Error.Name}.Text()
}

func TestRequestFaultsNameWhatIsPossible(t *testing.T) {
	for text, says := range map[string]string{
		"refuse-request,request=Heartbeat,error=UNKNOWN_MEMBER_ID": "give one of COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR",
		"fail-answer,request=Fetch":                                "give one of Produce, ConsumerGroupHeartbeat,",
		"delay-answer,error=NOT_COORDINATOR":                       "takes no error",
		"kill,request=Produce":                                     "takes no request",
	} {
		_, err := simtest.ParseFault(text)
		mustContain(t, fmt.Sprint(err), says)
	}
}

func TestTableHasKafkasCodes(t *testing.T) {
	for _, request := range answers.Requests() {
		for _, row := range answers.Of(request) {
			e := row.Error
			if e.Code == 0 || e.Name == "NOT_LEADER_OR_FOLLOWER" { // kerr has that error's former name
				continue
			}
			if kerr.TypedErrorForCode(e.Code).Message != e.Name {
				t.Errorf("%d is %s, not %s", e.Code, kerr.TypedErrorForCode(e.Code).Message, e.Name)
			}
		}
	}
}

func TestSingleInstanceLeavesAllWorkToOne(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.SingleInstance, "")
	simtest.Run(t, config, func(c *simtest.Cluster) {
		o := office{Cluster: c, protocol: "classic"}
		signers, _ := o.settle()
		for job := fedJobs * 3 / 4; job < fedJobs; job++ {
			if names := signers[fmt.Sprint(job)]; !slices.Equal(names, []string{"ann"}) {
				c.Errorf("job %d was done by %v", job, names)
			}
		}
	})
}

func TestSingleInstanceSparesAnotherGroup(t *testing.T) {
	t.Parallel()
	simtest.Run(t, withFault(simtest.SingleInstance, ""), func(c *simtest.Cluster) {
		read := map[string]*int{"a": new(int), "b": new(int)}
		for _, group := range []string{"a", "b"} {
			c.Go(group, func(ctx context.Context, _ *client.Client) error {
				k := franz(ctx, c, kgo.WithContext(ctx), kgo.ConsumerGroup(group), kgo.ConsumeTopics("jobs"),
					kgo.DisableAutoCommit())
				defer k.Close()
				for ctx.Err() == nil {
					*read[group] += k.PollFetches(ctx).NumRecords()
				}
				return nil
			})
		}
		c.Feed("jobs", feedOf(fedJobs))
		c.Settle()
		if *read["a"] != fedJobs || *read["b"] != fedJobs {
			c.Errorf("the groups have read %d and %d jobs", *read["a"], *read["b"])
		}
	})
}

func TestHeavyLoadComesInBursts(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.Slow, "")
	config.Schedule[0].At = 5 * time.Second
	load := simtest.Fault{Kind: simtest.HeavyLoad, FromWork: true, For: 10 * time.Second}
	config.Schedule = append(config.Schedule, load)
	simtest.Run(t, config, func(c *simtest.Cluster) {
		c.Go("worker", new(worker).run)
		c.Feed("jobs", feedOf(fedJobs))
		var counts []int
		for range 9 {
			c.Sleep(time.Second)
			counts = append(counts, len(c.Records("jobs")))
		}
		// A fifth of the 70 records that are not kept for the end, and one more.
		if counts = slices.Compact(counts); !slices.Equal(counts, []int{0, 15}) {
			c.Errorf("the feed has grown like this: %v", counts)
		}
	})
}

func TestNodeTargetsFollowTheirRoles(t *testing.T) {
	t.Parallel()
	for target, topic := range map[string]string{"coordinator": "__groups", "next-produce": "results"} {
		config := withFault(simtest.Shutdown, target)
		config.Nodes, config.Seeds = 3, 3
		config.Topics = []simtest.Topic{{Name: "jobs"}, {Name: "results"}}
		config.Schedule[0].At, config.Schedule[0].For = 5*time.Second, time.Minute
		simtest.Run(t, config, func(c *simtest.Cluster) {
			c.Go("ann", func(ctx context.Context, k *client.Client) error { return copyNatively(ctx, k, "ann") })
			c.Feed("jobs", feedOf(fedJobs))
			c.Sleep(4 * time.Second)
			before := c.Leader(topic, 0)
			c.Sleep(30 * time.Second)
			done := len(c.Records("results"))
			c.Sleep(20 * time.Second)
			if c.Leader(topic, 0) == before || len(c.Records("results")) == done {
				c.Errorf("%s: %s still leads, or the work rests at %d results", target, before, done)
			}
		})
	}
}
