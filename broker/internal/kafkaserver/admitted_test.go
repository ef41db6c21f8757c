package kafkaserver_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/kafkaserver"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
)

// front is a server with a gate of its own, before a real node without a guard. So a test can act between
// the steps of one Kafka request.
type front struct {
	*guarded
	node   rpc.BrokerClient
	server *kafkaserver.Server
	// allowing has ann, who may do everything.
	allowing access.View
}

// visit is a connection of ann to a front.
type visit struct {
	*front
	wire
	gate    *session.Gate
	view    atomic.Pointer[access.View]
	revoked atomic.Bool
	// step is called when the node has answered a request. The gate gets the answer if it returns true.
	step func(*api.Request) bool
	// acquired counts the ranges of records that the gate has passed on.
	acquired atomic.Int64
}

func startFront(t *testing.T) *front {
	t.Parallel()
	at, _ := startNode(t, func(*server.Config) {})
	conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	credential, err := access.ScramSHA256.Derive("secret", "a salt of 16 bytes", 4096)
	check(t, err)
	f := &front{
		guarded:  &guarded{t: t, admin: dial(t, at).createTopic()},
		node:     rpc.NewBrokerClient(conn),
		server:   kafkaserver.New(kafkaserver.Config{Budgets: budget.NewSet(8 << 20), Report: func(_, _, _ string) {}}),
		allowing: access.View{Users: []access.User{{Name: "ann", Credential: credential}}},
	}
	t.Cleanup(func() { f.server.Close(); conn.Close() })
	for _, kind := range []api.Acl_Resource{api.Acl_TOPIC, api.Acl_GROUP, api.Acl_CLUSTER, api.Acl_TRANSACTIONAL_ID} {
		f.allowing.Rules = append(f.allowing.Rules, access.Rule{
			Principal: "User:ann", Operation: api.Acl_ALL_OPERATIONS, Resource: kind, Name: "*", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW,
		})
	}
	await(t, "the coordinator", func() bool { return codesOf(f.admin.ask(f.sample(kmsg.FindCoordinator, 0))) == nil })
	return f
}

func (f *front) logIn(mechanism string) *visit {
	ours, theirs := net.Pipe()
	check(f.t, ours.SetDeadline(time.Now().Add(patience)))
	v := &visit{front: f, wire: wire{ours, f.t}}
	v.view.Store(&f.allowing)
	v.gate = session.NewGate(v)
	v.gate.GuardBy(session.Guard{
		Required: true, PlainWithoutTLS: true, View: v.view.Load, Confirm: func() *api.Error { return nil },
		VerifyToken: func(string) (session.Grant, *api.Error) {
			return session.Grant{Name: "ann", End: time.Now().Add(time.Hour), Revoked: &v.revoked}, nil
		},
	})
	go f.server.Serve(v.gate, session.Socket{Reader: theirs, Writer: theirs, Closer: theirs, Client: session.Client{Trust: func() {}}})
	proof := []byte("\x00ann\x00secret")
	if mechanism == session.OAuthBearer {
		proof = session.BearerMessage("token")
	}
	succeed[kmsg.Response](v.wire, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
	succeed[kmsg.Response](v.wire, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: proof})
	return v
}

func (v *visit) Lost(env.Endpoint) {}

func (v *visit) Receive(from env.Endpoint, m *api.Message, _ int) bool {
	r, err := v.node.Call(v.front.t.Context(), m.GetRequest())
	if err == nil && v.step(m.GetRequest()) {
		v.gate.Answer(from, r)
		v.acquired.Add(int64(len(r.GetFetch().GetAcquisition().GetRanges())))
	}
	return err == nil
}

// peekingConn lets a test see whether an answer comes, and then read it.
type peekingConn struct {
	net.Conn
	io.Reader
}

func (c peekingConn) Read(b []byte) (int, error) { return c.Reader.Read(b) }

// try returns nil if the connection is closed in place of an answer.
func (w wire) try(q kmsg.Request) kmsg.Response {
	w.send(encode(q))
	rest := bufio.NewReader(w)
	if _, err := rest.Peek(1); err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			w.t.Fatal(err)
		}
		return nil
	}
	return wire{peekingConn{w, rest}, w.t}.receive(q)
}

func isDenial(code int16) bool {
	return topicDenied <= code && code <= clusterDenied || code == idDenied
}

// The client loses its rights just after the first step of each request. Only a Fetch may then fail, because it
// has no effect.
func TestEveryRequestIsFinishedOnceItHasBegun(t *testing.T) {
	f := startFront(t)
	served := succeed[*kmsg.ApiVersionsResponse](f.admin, &kmsg.ApiVersionsRequest{}).ApiKeys
	for how, ending := range map[string]struct {
		mechanism string
		end       func(*visit)
	}{
		"withdrawn key": {session.OAuthBearer, func(v *visit) { v.revoked.Store(true) }},
		"deleted user":  {"PLAIN", func(v *visit) { v.view.Store(&access.View{Rules: f.allowing.Rules}) }},
		"deleted ACLs":  {"PLAIN", func(v *visit) { v.view.Store(&access.View{Users: f.allowing.Users}) }},
	} {
		for _, s := range served {
			key := kmsg.Key(s.ApiKey)
			if key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
				continue
			}
			v, q := f.logIn(ending.mechanism), f.sample(key, s.MaxVersion)
			v.step = func(*api.Request) bool { ending.end(v); return true }
			switch r := v.try(q); {
			case key == kmsg.Fetch:
				if r != nil && len(fetched(r)) > 0 {
					t.Errorf("%s: a fetch gets records", how)
				}
			case r == nil:
				t.Errorf("%s: %s gets no answer", how, key.Name())
			case slices.ContainsFunc(codesOf(r), isDenial):
				t.Errorf("%s: %s is denied halfway: codes %v", how, key.Name(), codesOf(r))
			default:
				ending.end(v) // some requests take no step
				if r := v.try(metadata()); r != nil && !slices.ContainsFunc(codesOf(r), isDenial) {
					t.Errorf("%s: the request after %s is served", how, key.Name())
				}
			}
			v.Close()
		}
	}
}

// beginShare makes w a member of share group g, and then produces a record. It returns a first fetch.
func (g *guarded) beginShare(w wire) *kmsg.ShareFetchRequest {
	await(g.t, "the assignment", func() bool {
		joined := w.ask(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}})
		assigned := joined.(*kmsg.ShareGroupHeartbeatResponse).Assignment
		return assigned != nil && len(assigned.TopicPartitions) > 0
	})
	q := g.shareFetch()
	succeed[kmsg.Response](w, q)
	g.produceOne()
	return q
}

func (g *guarded) produceOne() {
	succeed[kmsg.Response](g.admin, produce(-1, batchOf(g.t, nil, batch.Plain{})))
}

// acquire waits for one record, and returns its offset.
func acquire(w wire, q *kmsg.ShareFetchRequest, deliveries int16) int64 {
	w.t.Helper()
	q.MaxWaitMillis = 1000
	var got []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	await(w.t, "a record", func() bool {
		for _, topic := range succeed[*kmsg.ShareFetchResponse](w, q).Topics {
			got = topic.Partitions[0].AcquiredRecords
		}
		return len(got) > 0
	})
	if len(got) != 1 || got[0].DeliveryCount != deliveries {
		w.t.Fatalf("got %+v, want delivery %d", got, deliveries)
	}
	return got[0].FirstOffset
}

// accepting returns the second fetch of a session, which accepts a record.
func accepting(q kmsg.ShareFetchRequest, offset int64) *kmsg.ShareFetchRequest {
	accept := []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{1}}}
	q.ShareSessionEpoch, q.MaxWaitMillis = 1, int32(patience.Milliseconds())
	q.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: q.Topics[0].TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: accept}}}}
	return &q
}

func TestRecordsThatAWorkerMayNoLongerReadAreNotDelivered(t *testing.T) {
	for how, end := range map[string]func(*guarded){
		"deleted ACL": func(g *guarded) { g.permit([]string{"read group"}) },
		"deleted credential": func(g *guarded) {
			succeed[kmsg.Response](g.admin, &kmsg.AlterUserSCRAMCredentialsRequest{
				Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "ann", Mechanism: 1}},
			})
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			g := startGuarded(t)
			g.permit([]string{"read topic", "read group"})
			q := g.beginShare(g.ann)
			offset := acquire(g.ann, q, 1)
			g.ann.send(encode(accepting(*q, offset)))
			await(t, "the accept, which shows that the fetch is admitted", func() bool {
				progress := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
				topics := g.admin.ask(progress).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics
				return len(topics) > 0 && topics[0].Partitions[0].StartOffset > offset
			})
			end(g)
			g.produceOne()
			r := g.ann.receive(q).(*kmsg.ShareFetchResponse)
			if p := r.Topics[0].Partitions[0]; codesOf(r) != nil || p.AcknowledgeErrorCode != 0 || len(p.Records) > 0 {
				t.Errorf("want the accept's success and no records, got %+v", r)
			}
			q.MemberID = new("other")
			acquire(g.admin, q, 1)
		})
	}
}

// The connection ends while the gateway has records, and waits for the answer to an accept.
func TestRecordsOfAnUnansweredShareFetchAreNotDelivered(t *testing.T) {
	f := startFront(t)
	q := f.beginShare(f.admin)
	v := f.logIn("PLAIN")
	v.step = func(q *api.Request) bool { return q.GetAcknowledge() == nil }
	offset := acquire(v.wire, q, 1)
	f.produceOne()
	v.send(encode(accepting(*q, offset)))
	await(t, "the second record", func() bool { return v.acquired.Load() == 2 })
	f.server.Close()
	q.MemberID = new("other")
	acquire(f.admin, q, 1)
}
