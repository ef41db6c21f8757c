package kafka

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// secret names a resource that exists, and absent one that does not. The client may see neither.
const secret, absent = "secret", "absent"

// scene is a cluster on which one kind of request is tried. One resource is secret, and the visible
// ones refer to it wherever they can.
type scene struct {
	*testCluster
	key    kmsg.Key
	denied api.Acl_Resource
	// admins and clients have a connection to each node. Only the admins may see the secret.
	admins, clients []*testClient
	// uuid is the secret topic's. member is in the classic group "g". producer holds the id "x".
	uuid     [16]byte
	member   string
	producer holder
}

// subject has the names that a request gives.
type subject struct{ topic, group, id string }

var visible = subject{"orders", "g", "x"}

func newScene(t *testing.T, key kmsg.Key, denied api.Acl_Resource) *scene {
	s := &scene{testCluster: newTestCluster(t), key: key, denied: denied}
	for node := range int32(3) {
		k := s.connect(node+1, Config{EnforcesACLs: true})
		k.may = s.may
		s.admins, s.clients = append(s.admins, s.connect(node+1, Config{EnforcesACLs: true})), append(s.clients, k)
	}
	s.createTopic(visible.topic, 1)
	s.producer = s.beginTransaction()
	hidden := s.naming(secret)
	if denied == api.Acl_TOPIC {
		s.addSecretTopic()
	}
	if denied == api.Acl_TRANSACTIONAL_ID {
		s.prepare(kmsg.InitProducerID, hidden)
	}
	s.prepare(kmsg.OffsetCommit, hidden)
	s.prepare(kmsg.AddPartitionsToTxn, hidden)

	k := s.coordinator(1)
	s.member = roundTrip[*kmsg.JoinGroupResponse](k, joinAs("")).MemberID
	s.prepare(kmsg.JoinGroup, visible)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: hidden.topic, Partitions: []int32{0}}}}
	roundTrip[*kmsg.SyncGroupResponse](k, &kmsg.SyncGroupRequest{
		Group: visible.group, MemberID: s.member, Generation: 1,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: s.member, MemberAssignment: assignment.AppendTo(nil)}},
	})
	return s
}

// addSecretTopic adds a topic with an ACL, a subscriber, and a move that cannot end.
func (s *scene) addSecretTopic() {
	k, hidden := s.createTopic(secret, 1), s.naming(secret)
	s.uuid = roundTrip[*kmsg.MetadataResponse](k, s.request(kmsg.Metadata, 12, hidden)).Topics[0].TopicID
	s.prepare(kmsg.CreateACLs, hidden)
	s.start(4)
	s.Run(env.Second)
	s.Host(addressOf(4)).Kill()
	if e := k.askNode(&api.ReassignRequest{Topic: topicRef(secret), Target: assignmentOf([]int32{1, 2, 3, 4})}).GetError(); e != nil {
		s.t.Fatal(e)
	}
	s.prepare(kmsg.ConsumerGroupHeartbeat, subject{topic: secret, group: "kip-848"})
	s.prepare(kmsg.ShareGroupHeartbeat, subject{topic: secret, group: "kip-932"})
}

func (s *scene) prepare(key kmsg.Key, about subject) {
	askEach(s.admins, s.request(key, served[key].highest, about))
}

// may allows all that is not meant to show the secret. ALTER on the cluster shows all topics, CREATE
// shows which exist, and DESCRIBE shows all groups.
func (s *scene) may(n access.Need) bool {
	if n.Resource == api.Acl_CLUSTER {
		return s.denied == api.Acl_TRANSACTIONAL_ID || s.denied == api.Acl_TOPIC && n.Operation == api.Acl_DESCRIBE
	}
	return n.Resource != s.denied || n.Name != secret && n.Name != absent
}

// naming returns the visible names, with another for the denied kind of resource.
func (s *scene) naming(name string) subject {
	about := visible
	*[]*string{&about.topic, &about.group, &about.id}[slices.Index(namedResources, s.denied)] = name
	return about
}

// check tries all versions on all nodes. The admins' answers prove that there was something to hide.
// They ask last, because they may delete the secret.
func (s *scene) check(row visibility) {
	var shown []string
	if s.denied == api.Acl_TOPIC {
		shown = strings.Fields(row.shown)
	}
	expect := func(who string, clients []*testClient, want []string) {
		slices.Sort(want)
		if got := s.revealedTo(clients); !slices.Equal(got, want) {
			s.t.Errorf("%s finds the secret in %q, want %q", who, got, want)
		}
	}
	for version := served[s.key].lowest; version <= served[s.key].highest; version++ {
		s.checkExistenceIsHidden(version)
	}
	expect("the client", s.clients, shown)
	expect("an admin", s.admins, append(row.hidden(s.denied), shown...))
}

// checkExistenceIsHidden requires that a right guess of the name gets the same answer as a wrong one.
func (s *scene) checkExistenceIsHidden(version int16) {
	right, wrong := s.request(s.key, version, s.naming(secret)), s.request(s.key, version, s.naming(absent))
	if reflect.DeepEqual(right, wrong) {
		return
	}
	for _, k := range s.clients {
		got, want := roundTrip[kmsg.Response](k, right), roundTrip[kmsg.Response](k, wrong)
		if !bytes.Equal(bytes.ReplaceAll(got.AppendTo(nil), []byte(secret), []byte(absent)), want.AppendTo(nil)) {
			s.t.Fatalf("the secret gets %+v, but an absent name %+v", got, want)
		}
	}
}

// revealedTo returns the fields, error messages included, in which clients find the secret.
func (s *scene) revealedTo(clients []*testClient) []string {
	found := make(map[string]bool)
	for version := served[s.key].highest; version >= served[s.key].lowest; version-- {
		for _, q := range s.questions(version) {
			hidesUUID := s.denied == api.Acl_TOPIC && !bytes.Contains(q.AppendTo(nil), s.uuid[:])
			for _, answer := range askEach(clients, q) {
				visitTexts(reflect.ValueOf(answer), "", func(path, text string) {
					if strings.Contains(text, secret) || hidesUUID && text == string(s.uuid[:]) {
						found[path[1:]] = true
					}
				})
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func askEach(clients []*testClient, q kmsg.Request) []kmsg.Response {
	return mapped(clients, func(k *testClient) kmsg.Response {
		if k.err != nil { // a refused login closes the connection
			k.conn, k.err = NewConn(k.conn.cfg), nil
		}
		return roundTrip[kmsg.Response](k, q)
	})
}

func visitTexts(v reflect.Value, path string, visit func(path, text string)) {
	v = reflect.Indirect(v)
	isList := v.Kind() == reflect.Slice || v.Kind() == reflect.Array
	switch {
	case v.Kind() == reflect.String, isList && v.Type().Elem().Kind() == reflect.Uint8:
		visit(path, fmt.Sprintf("%s", v))
	case isList:
		for i := range v.Len() {
			visitTexts(v.Index(i), path, visit)
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			visitTexts(v.Field(i), path+"."+v.Type().Field(i).Name, visit)
		}
	}
}

// questions returns requests about the visible resources, about all topics, and about the secret's UUID.
func (s *scene) questions(version int16) []kmsg.Request {
	other := s.request(s.key, version, subject{group: visible.group, id: visible.id})
	switch q := other.(type) {
	case *kmsg.MetadataRequest:
		byUUID := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: s.uuid}}}
		return []kmsg.Request{s.request(s.key, version, visible), q, byUUID}
	case *kmsg.ProduceRequest:
		q.Topics[0].TopicID = s.uuid
	case *kmsg.DeleteTopicsRequest:
		q.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: s.uuid}}
	case *kmsg.ConsumerGroupDescribeRequest:
		q.Groups = []string{"kip-848"}
	case *kmsg.ShareGroupDescribeRequest:
		q.GroupIDs = []string{"kip-932"}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		q.Groups[0].GroupID = "kip-932"
	case *kmsg.ConsumerGroupHeartbeatRequest:
		q.Group, q.SubscribedTopicRegex = fmt.Sprint("new-", s.World.Agenda.Now()), new(".*")
	}
	return []kmsg.Request{s.request(s.key, version, visible), other}
}

// request builds a request of any kind. Without a topic, its list of topics is null.
func (s *scene) request(key kmsg.Key, version int16, about subject) kmsg.Request {
	request := key.Request()
	s.fill(reflect.ValueOf(request).Elem(), "", about)
	switch q := request.(type) {
	case *kmsg.ProduceRequest:
		request = s.producer.produce()
		q = request.(*kmsg.ProduceRequest)
		q.TransactionID, q.Topics[0].Topic = &about.id, about.topic
	case *kmsg.InitProducerIDRequest:
		q.ProducerID, q.ProducerEpoch = -1, -1
	case *kmsg.FindCoordinatorRequest:
		if q.CoordinatorKey = about.group; s.denied == api.Acl_TRANSACTIONAL_ID && version > 0 {
			q.CoordinatorKey, q.CoordinatorType = about.id, 1
		}
		q.CoordinatorKeys = []string{q.CoordinatorKey}
	case *kmsg.JoinGroupRequest:
		metadata := kmsg.ConsumerMemberMetadata{Topics: []string{s.naming(secret).topic}}
		q.ProtocolType, q.Protocols = "consumer", []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		q.MemberID, q.Topics = "m", []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	case *kmsg.ShareGroupHeartbeatRequest:
		q.MemberID = "m"
	case *kmsg.DescribeACLsRequest:
		q.ResourceName = nil // DESCRIBE on the cluster shows all ACLs, so no guess is needed
	case *kmsg.CreateACLsRequest:
		q.Creations[0].Principal, q.Creations[0].Host = "User:other", "*"
	}
	request.SetVersion(version)
	return request
}

// fill sets the fields that it knows by their names, and gives each list of structs one element.
func (s *scene) fill(v reflect.Value, field string, about subject) {
	text := about.valueOf(field)
	if field == "MemberID" {
		text = s.member
	}
	number, isNumber := s.numberOf(field)
	switch kind := v.Kind(); {
	case kind == reflect.Struct && field != "UnknownTags":
		v.Addr().Interface().(interface{ Default() }).Default()
		for i := range v.NumField() {
			s.fill(v.Field(i), v.Type().Field(i).Name, about)
		}
	case field == "Topics" && text == "", field == "Configs", field == "ReplicaAssignment", field == "Assignment":
	case kind == reflect.Slice && (text != "" || field == "Partitions" || v.Type().Elem().Kind() == reflect.Struct):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		s.fill(v.Index(0), field, about)
	case kind == reflect.Pointer && text != "":
		v.Set(reflect.ValueOf(&text))
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Bool && strings.HasPrefix(field, "Include"):
		v.SetBool(true)
	case isNumber:
		v.SetInt(number)
	}
}

func (about subject) valueOf(field string) string {
	switch field {
	case "Topic", "Topics", "TopicNames", "SubscribedTopicNames", "ResourceName":
		return about.topic
	case "Group", "Groups", "GroupID", "GroupIDs":
		return about.group
	case "TransactionalID", "TransactionalIDs":
		return about.id
	}
	return ""
}

func (s *scene) numberOf(field string) (int64, bool) {
	switch field {
	case "ProducerID":
		return s.producer.id, true
	case "ProducerEpoch":
		return int64(s.producer.epoch), true
	case "Generation":
		return 1, s.member != ""
	case "NumPartitions", "ReplicationFactor", "Count":
		return 3, true
	case "SessionTimeoutMillis", "RebalanceTimeoutMillis", "TransactionTimeoutMillis":
		return 60_000, true
	case "ResourceType": // a topic has the same number in configs
		return int64(kmsg.ACLResourceTypeTopic), true
	case "ResourcePatternType":
		return int64(kmsg.ACLResourcePatternTypeLiteral), true
	case "Operation":
		return int64(kmsg.ACLOperationRead), true
	case "PermissionType":
		return int64(kmsg.ACLPermissionTypeAllow), true
	}
	return 0, false
}
