package kafkaserver_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// needs has the ACLs that Kafka asks for, about topic t, group g and transactional id x.
var needs = map[kmsg.Key][]string{
	kmsg.ApiVersions:                  {},
	kmsg.SASLHandshake:                {},
	kmsg.SASLAuthenticate:             {},
	kmsg.CreateDelegationToken:        {},
	kmsg.RenewDelegationToken:         {},
	kmsg.ExpireDelegationToken:        {},
	kmsg.DescribeDelegationToken:      {},
	kmsg.ListConfigResources:          {"describe-configs cluster"},
	kmsg.DescribeTopicPartitions:      {"describe topic"},
	kmsg.DescribeQuorum:               {"describe cluster"},
	kmsg.DescribeCluster:              {},
	kmsg.ListGroups:                   {},
	kmsg.Metadata:                     {"describe topic"},
	kmsg.ListOffsets:                  {"describe topic"},
	kmsg.OffsetForLeaderEpoch:         {"describe topic"},
	kmsg.Produce:                      {"write topic"},
	kmsg.InitProducerID:               {"idempotent-write cluster"},
	kmsg.Fetch:                        {"read topic"},
	kmsg.ShareFetch:                   {"read group", "read topic"},
	kmsg.ShareAcknowledge:             {"read group", "read topic"},
	kmsg.DescribeProducers:            {"read topic"},
	kmsg.CreateTopics:                 {"create topic"},
	kmsg.DeleteTopics:                 {"delete topic"},
	kmsg.DeleteRecords:                {"delete topic"},
	kmsg.CreatePartitions:             {"alter topic"},
	kmsg.DescribeConfigs:              {"describe-configs topic"},
	kmsg.AlterConfigs:                 {"alter-configs topic"},
	kmsg.IncrementalAlterConfigs:      {"alter-configs topic"},
	kmsg.FindCoordinator:              {"describe group"},
	kmsg.DescribeGroups:               {"describe group"},
	kmsg.ConsumerGroupDescribe:        {"describe group"},
	kmsg.JoinGroup:                    {"read group"},
	kmsg.SyncGroup:                    {"read group"},
	kmsg.Heartbeat:                    {"read group"},
	kmsg.LeaveGroup:                   {"read group"},
	kmsg.ConsumerGroupHeartbeat:       {"read group", "describe topic"},
	kmsg.OffsetFetch:                  {"describe group", "describe topic"},
	kmsg.OffsetCommit:                 {"read group", "read topic"},
	kmsg.OffsetDelete:                 {"delete group", "read topic"},
	kmsg.DeleteGroups:                 {"delete group"},
	kmsg.ShareGroupHeartbeat:          {"read group", "describe topic"},
	kmsg.ShareGroupDescribe:           {"describe group"},
	kmsg.DescribeShareGroupOffsets:    {"describe group", "describe topic"},
	kmsg.AlterShareGroupOffsets:       {"read group", "read topic"},
	kmsg.DeleteShareGroupOffsets:      {"delete group", "read topic"},
	kmsg.AddPartitionsToTxn:           {"write transactional-id", "write topic"},
	kmsg.AddOffsetsToTxn:              {"write transactional-id", "read group"},
	kmsg.TxnOffsetCommit:              {"write transactional-id", "read group", "read topic"},
	kmsg.EndTxn:                       {"write transactional-id"},
	kmsg.DescribeTransactions:         {"describe transactional-id"},
	kmsg.ListTransactions:             {},
	kmsg.WriteTxnMarkers:              {"alter cluster"},
	kmsg.AlterReplicaLogDirs:          {"alter cluster"},
	kmsg.DescribeLogDirs:              {"describe cluster"},
	kmsg.AlterClientQuotas:            {"alter-configs cluster"},
	kmsg.DescribeClientQuotas:         {"describe-configs cluster"},
	kmsg.ListPartitionReassignments:   {"describe cluster"},
	kmsg.DescribeACLs:                 {"describe cluster"},
	kmsg.DescribeUserSCRAMCredentials: {"describe cluster"},
	kmsg.CreateACLs:                   {"alter cluster"},
	kmsg.DeleteACLs:                   {"alter cluster"},
	kmsg.AlterUserSCRAMCredentials:    {"alter cluster"},
	kmsg.ElectLeaders:                 {"alter cluster"},
	kmsg.AlterPartitionAssignments:    {"alter cluster"},
}

// alternatives has the ACLs that allow a request in place of those above.
var alternatives = map[kmsg.Key][]string{kmsg.InitProducerID: {"write topic"}, kmsg.CreateTopics: {"create cluster"}}

const topicDenied, groupDenied, clusterDenied, idDenied = 29, 30, 31, 53

var resources = map[string]struct {
	name   string
	denied int16
}{"topic": {"t", topicDenied}, "group": {"g", groupDenied}, "cluster": {"kafka-cluster", clusterDenied}, "transactional-id": {"x", idDenied}}

// guarded is a real node with TLS, ACLs and topic t. admin is a super user by its certificate, and
// ann has logged in by PLAIN.
type guarded struct {
	t          *testing.T
	dial       func(...tls.Certificate) wire
	admin, ann wire
}

func startGuarded(t *testing.T) *guarded {
	ca, err := tlstest.New(t.TempDir())
	check(t, err)
	files, err := ca.Issue("admin")
	check(t, err)
	files.Requested = true
	at, _ := startNode(t, func(cfg *server.Config) {
		cfg.Auth = server.Auth{Required: true, SuperUsers: []string{"User:CN=admin"}}
		cfg.Credentials, err = files.ServerCredentials()
		check(t, err)
		cfg.Node.FirstUser, err = rpc.NewUser("ann", "secret")
		check(t, err)
	})
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	g := &guarded{t: t, dial: func(shown ...tls.Certificate) wire {
		return wire{tls.Client(dial(t, at), &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", Certificates: shown}), t}
	}}
	g.admin = g.dial(pair).createTopic()
	await(t, "the first user with both credentials", func() bool {
		users := succeed[*kmsg.DescribeUserSCRAMCredentialsResponse](g.admin, &kmsg.DescribeUserSCRAMCredentialsRequest{}).Results
		return len(users) == 1 && len(users[0].CredentialInfos) == 2
	})
	await(t, "the coordinator", func() bool { return codesOf(g.admin.ask(g.sample(kmsg.FindCoordinator, 0))) == nil })
	g.ann = g.dial()
	succeed[kmsg.Response](g.ann, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	succeed[kmsg.Response](g.ann, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00ann\x00secret")})
	return g
}

func (g *guarded) served() []kmsg.ApiVersionsResponseApiKey {
	return succeed[*kmsg.ApiVersionsResponse](g.dial(), &kmsg.ApiVersionsRequest{}).ApiKeys
}

// acl returns an ACL for ann from a text such as "read topic".
func (g *guarded) acl(permission kmsg.ACLPermissionType, need string) kmsg.CreateACLsRequestCreation {
	operation, resource, _ := strings.Cut(need, " ")
	c := kmsg.NewCreateACLsRequestCreation()
	c.Principal, c.Host, c.ResourceName, c.PermissionType = "User:ann", "*", resources[resource].name, permission
	check(g.t, errors.Join(c.Operation.UnmarshalText([]byte(operation)), c.ResourceType.UnmarshalText([]byte(resource))))
	return c
}

// setACLs replaces all ACLs, and returns how many there were.
func (g *guarded) setACLs(list ...kmsg.CreateACLsRequestCreation) int {
	all := kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	deleted := succeed[*kmsg.DeleteACLsResponse](g.admin, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{all}})
	succeed[kmsg.Response](g.admin, &kmsg.CreateACLsRequest{Version: 3, Creations: list})
	return len(deleted.Results[0].MatchingACLs)
}

func (g *guarded) permit(allowed []string, denied ...string) {
	var list []kmsg.CreateACLsRequestCreation
	for _, need := range allowed {
		list = append(list, g.acl(kmsg.ACLPermissionTypeAllow, need))
	}
	for _, need := range denied {
		list = append(list, g.acl(kmsg.ACLPermissionTypeDeny, need))
	}
	g.setACLs(list...)
}

// sample returns a request about topic t and group g, with one element in each list.
func (g *guarded) sample(key kmsg.Key, version int16) kmsg.Request {
	q := key.Request()
	fill(reflect.ValueOf(q).Elem(), "")
	switch q := q.(type) {
	case *kmsg.ShareFetchRequest:
		*q = *g.shareFetch()
	case *kmsg.ShareAcknowledgeRequest:
		q.GroupID, q.ShareSessionEpoch, q.Topics[0].TopicID = new("g"), 1, g.topicID()
	case *kmsg.FetchRequest:
		q.Topics[0].TopicID = g.topicID()
	case *kmsg.ProduceRequest:
		q.Topics[0].TopicID = g.topicID()
		q.Acks, q.Topics[0].Partitions[0].Records = -1, batchOf(g.t, nil, batch.Plain{})
	case *kmsg.InitProducerIDRequest:
		q.TransactionalID = nil
	case *kmsg.CreateTopicsRequest:
		q.Topics[0] = kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}
	case *kmsg.OffsetCommitRequest:
		q.MemberID = ""
	case *kmsg.ConsumerGroupHeartbeatRequest:
		q.MemberEpoch = 1
	}
	q.SetVersion(version)
	return q
}

func (g *guarded) topicID() [16]byte {
	return succeed[*kmsg.MetadataResponse](g.admin.createTopic(), g.sample(kmsg.Metadata, 12)).Topics[0].TopicID
}

var sampleFields = map[string]string{
	"Topic": "t", "TopicNames": "t", "SubscribedTopicNames": "t", "ResourceName": "t", "MemberID": "m",
	"Group": "g", "Groups": "g", "CoordinatorKey": "g", "CoordinatorKeys": "g", "ProtocolType": "consumer", "Protocol": "range",
	"TransactionalID": "x", "TransactionalIDs": "x", "GroupIDs": "g", "GroupID": "g",
}

func fill(v reflect.Value, name string) {
	switch text := sampleFields[name]; {
	case name == "UnknownTags":
	case name == "ResourceType":
		v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
	case strings.HasSuffix(name, "AuthorizedOperations"):
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(text)
	case v.Kind() == reflect.Pointer && text != "":
		v.Set(reflect.ValueOf(&text))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case v.Kind() == reflect.Struct:
		v.Addr().MethodByName("Default").Call(nil)
		for field, value := range v.Fields() {
			fill(value, field.Name)
		}
	}
}

// codesOf returns the error codes of an answer, at any depth.
func codesOf(r kmsg.Response) []int16 { return slices.Compact(codesIn(reflect.ValueOf(r).Elem(), "")) }

func codesIn(v reflect.Value, name string) (codes []int16) {
	switch {
	case name == "ErrorCode" && v.Int() != 0:
		return []int16{int16(v.Int())}
	case v.Kind() == reflect.Slice:
		for _, element := range v.Seq2() {
			codes = append(codes, codesIn(element, "")...)
		}
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			codes = append(codes, codesIn(value, field.Name)...)
		}
	}
	return codes
}

func succeed[R kmsg.Response](w wire, q kmsg.Request) R {
	w.t.Helper()
	r := w.ask(q)
	if codes := codesOf(r); codes != nil {
		w.t.Fatalf("%T fails with %v", q, codes)
	}
	return r.(R)
}

func TestNothingIsServedBeforeALogin(t *testing.T) {
	g := startGuarded(t)
	for _, s := range g.served() {
		key := kmsg.Key(s.ApiKey)
		if key == kmsg.ApiVersions || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
			continue
		}
		halfway := g.dial()
		succeed[kmsg.Response](halfway, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-512"})
		succeed[kmsg.Response](halfway, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,n=ann,r=nonce")})
		for _, w := range []wire{g.dial(), halfway} {
			w.send(encode(g.sample(key, s.MaxVersion)))
			if n, err := w.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s does not close the connection", key.Name())
			}
		}
	}
}

// A request is denied if one of its ACLs is, though all else is allowed. Its ACLs alone are enough.
func TestEveryRequestIsHeldToItsACLs(t *testing.T) {
	g := startGuarded(t)
	for _, s := range g.served() {
		key := kmsg.Key(s.ApiKey)
		q := g.sample(key, s.MaxVersion)
		if needs[key] == nil {
			t.Fatalf("the table lacks %s", key.Name())
		}
		g.admin.createTopic().ask(g.sample(kmsg.OffsetCommit, 2)) // an earlier request may have deleted t or g
		if key == kmsg.AlterShareGroupOffsets {
			g.admin.ask(g.sample(kmsg.DeleteGroups, 0)) // g becomes a share group
		}
		for _, need := range needs[key] {
			g.permit([]string{"all topic", "all group", "all cluster", "all transactional-id"}, append(alternatives[key], need)...)
			_, resource, _ := strings.Cut(need, " ")
			if codes := codesOf(g.askAsAnn(q)); !slices.Equal(codes, []int16{resources[resource].denied}) {
				t.Errorf("%s without %q: codes %v", key.Name(), need, codes)
			}
		}
		g.permit(needs[key])
		if codes := codesOf(g.askAsAnn(q)); slices.ContainsFunc(codes, func(c int16) bool { return topicDenied <= c && c <= clusterDenied || c == idDenied }) {
			t.Errorf("%s with %q: codes %v", key.Name(), needs[key], codes)
		}
	}
}

func TestLeastPrivilege(t *testing.T) {
	g := startGuarded(t)
	g.permit([]string{"write topic"})
	succeed[kmsg.Response](g.ann, metadata())
	succeed[kmsg.Response](g.ann, g.sample(kmsg.InitProducerID, 4))
	succeed[kmsg.Response](g.ann, g.sample(kmsg.Produce, 9))

	g.permit([]string{"read topic", "read group"})
	succeed[kmsg.Response](g.ann, g.sample(kmsg.FindCoordinator, 4))
	joined := succeed[*kmsg.JoinGroupResponse](g.ann, &kmsg.JoinGroupRequest{
		Group: "g", SessionTimeoutMillis: 60_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	})
	commit := g.sample(kmsg.OffsetCommit, 9).(*kmsg.OffsetCommitRequest)
	commit.MemberID, commit.Generation = joined.MemberID, joined.Generation
	for _, q := range []kmsg.Request{
		&kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation},
		g.sample(kmsg.OffsetFetch, 7), g.sample(kmsg.ListOffsets, 7), commit,
		&kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation},
		&kmsg.LeaveGroupRequest{Group: "g", MemberID: joined.MemberID},
	} {
		succeed[kmsg.Response](g.ann, q)
	}
	if len(fetched(g.ann.ask(fetch(1, 0)))) == 0 {
		t.Error("the consumer does not get the producer's record")
	}
}

// These requests need no permission on a transactional id unless they name one.
func TestTransactionalIDIsGuarded(t *testing.T) {
	g := startGuarded(t)
	find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "x"}
	take := &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 60_000}
	g.permit([]string{"write topic", "write transactional-id"})
	succeed[kmsg.Response](g.ann, find)
	var held *kmsg.InitProducerIDResponse
	await(t, "the transactional id", func() bool {
		held = g.ann.ask(take).(*kmsg.InitProducerIDResponse)
		return held.ErrorCode == 0
	})
	from := batch.Producer{ID: api.ProducerID(held.ProducerID), Epoch: api.Epoch(held.ProducerEpoch), Transactional: true}
	records, err := batch.Encode([]batch.Record{{}}, from, batch.Plain{})
	check(t, err)
	write := g.sample(kmsg.Produce, 12).(*kmsg.ProduceRequest)
	write.TransactionID, write.Topics[0].Partitions[0].Records = new("x"), records
	await(t, "the append", func() bool { return codesOf(g.ann.ask(write)) == nil })

	g.permit([]string{"write topic"})
	for _, q := range []kmsg.Request{find, take, write} {
		if codes := codesOf(g.ann.ask(q)); !slices.Equal(codes, []int16{idDenied}) {
			t.Errorf("%T: codes %v", q, codes)
		}
	}
	for want, w := range []wire{g.ann, g.admin} {
		if got := succeed[*kmsg.ListTransactionsResponse](w, &kmsg.ListTransactionsRequest{}).TransactionStates; len(got) != want {
			t.Errorf("listed %v, want %d", got, want)
		}
	}
}

func TestFeaturesAreToldBeforeALogin(t *testing.T) {
	q := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	if got := succeed[*kmsg.ApiVersionsResponse](startGuarded(t).dial(), q).FinalizedFeatures; len(got) != 3 {
		t.Errorf("features: %v", got)
	}
}

func TestAuthorizedOperations(t *testing.T) {
	const readAndDescribe, alterAndDescribe = 1<<3 | 1<<8, 1<<7 | 1<<8
	g := startGuarded(t)
	g.permit([]string{"read topic", "read group", "alter cluster"})
	succeed[kmsg.Response](g.ann, &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicRegex: new(".*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	m := succeed[*kmsg.MetadataResponse](g.ann, &kmsg.MetadataRequest{Version: 10, IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true})
	got := []int32{
		m.AuthorizedOperations,
		succeed[*kmsg.DescribeClusterResponse](g.ann, g.sample(kmsg.DescribeCluster, 1)).ClusterAuthorizedOperations,
		m.Topics[0].AuthorizedOperations,
		succeed[*kmsg.DescribeGroupsResponse](g.ann, g.sample(kmsg.DescribeGroups, 5)).Groups[0].AuthorizedOperations,
		succeed[*kmsg.ConsumerGroupDescribeResponse](g.ann, g.sample(kmsg.ConsumerGroupDescribe, 1)).Groups[0].AuthorizedOperations,
	}
	if want := []int32{alterAndDescribe, alterAndDescribe, readAndDescribe, readAndDescribe, readAndDescribe}; !slices.Equal(got, want) || len(m.Topics) != 1 {
		t.Errorf("operations %v and %d topics, want %v and 1", got, len(m.Topics), want)
	}
}

// The ACLs are more than one change of meta holds.
func TestACLsForHosts(t *testing.T) {
	g := startGuarded(t)
	list := slices.Repeat([]kmsg.CreateACLsRequestCreation{g.acl(kmsg.ACLPermissionTypeAllow, "describe topic")}, 250)
	for i := range list {
		list[i].Host = fmt.Sprint("192.0.2.", i)
	}
	g.setACLs(list...)
	if codes := codesOf(g.ann.ask(metadata())); !slices.Equal(codes, []int16{topicDenied}) {
		t.Errorf("with ACLs for other hosts: codes %v", codes)
	}
	list[len(list)-1].Host = "127.0.0.1"
	if n := g.setACLs(list...); n != len(list) {
		t.Errorf("%d of %d ACLs were deleted", n, len(list))
	}
	succeed[kmsg.Response](g.ann, metadata())
}

func TestADeletedCredentialEndsItsConnections(t *testing.T) {
	g := startGuarded(t)
	succeed[kmsg.Response](g.admin, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "ann", Mechanism: 1}},
	})
	g.ann.send(encode(metadata()))
	g.ann.expectEnd()
}

// PLAIN has matched the credential for SCRAM-SHA-256, and the request names the other one of the pair.
func TestAChangedPasswordEndsForBothMechanisms(t *testing.T) {
	g := startGuarded(t)
	succeed[kmsg.Response](g.admin, &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "ann", Mechanism: 2, Iterations: 4096, Salt: make([]byte, 24), SaltedPassword: make([]byte, 64)},
		},
	})
	g.ann.send(encode(metadata()))
	g.ann.expectEnd()
	again := g.dial()
	succeed[kmsg.Response](again, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	if codesOf(again.ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00ann\x00secret")})) == nil {
		t.Error("the old password still logs in")
	}
}
