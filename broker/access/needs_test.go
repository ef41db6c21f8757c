package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// wanted lists the permissions that each kind of request needs. A key is the name of the request's
// field in api.proto. The requests are about topics t and u and group g.
var wanted = map[string]string{
	"metadata":          "ALTER CLUSTER cluster, DESCRIBE TOPIC t, DESCRIBE TOPIC u",
	"create_topic":      "CREATE CLUSTER cluster, CREATE TOPIC t",
	"delete_topic":      "DELETE TOPIC t",
	"alter_settings":    "ALTER_CONFIGS CLUSTER cluster",
	"describe_settings": "DESCRIBE_CONFIGS CLUSTER cluster",

	"alter_group_configs":    "ALTER_CONFIGS GROUP g, WRITE TOPIC t",
	"describe_group_configs": "DESCRIBE_CONFIGS GROUP g",

	"alter_topic":        "ALTER_CONFIGS TOPIC t",
	"add_partitions":     "ALTER TOPIC t",
	"produce":            "WRITE TOPIC t",
	"fetch":              "READ TOPIC t",
	"await_records":      "READ TOPIC t, READ TOPIC u",
	"acquire":            "READ GROUP g, READ TOPIC t, READ TOPIC u",
	"acknowledge":        "READ GROUP g, READ TOPIC t",
	"list_offsets":       "DESCRIBE TOPIC t",
	"describe_producers": "READ TOPIC t",
	"delete_records":     "DELETE TOPIC t",
	"init_producer":      "IDEMPOTENT_WRITE CLUSTER cluster, WRITE TOPIC some",
	"join":               "CLUSTER_ACTION CLUSTER cluster",
	"update_node":        "CLUSTER_ACTION CLUSTER cluster",
	"drain_node":         "ALTER CLUSTER cluster",
	"demote_node":        "ALTER CLUSTER cluster",
	"recover_partition":  "ALTER CLUSTER cluster",
	"end_recovery":       "CLUSTER_ACTION CLUSTER cluster",
	"append_at":          "CLUSTER_ACTION CLUSTER cluster",
	"resolve":            "CLUSTER_ACTION CLUSTER cluster",
	"replica_changed":    "CLUSTER_ACTION CLUSTER cluster",
	"copy_segment":       "CLUSTER_ACTION CLUSTER cluster",
	"reassign":           "ALTER CLUSTER cluster",
	"move_replica":       "ALTER CLUSTER cluster",
	"elect_leader":       "ALTER CLUSTER cluster",
	"remove_node":        "ALTER CLUSTER cluster",
	"describe_node":      "DESCRIBE CLUSTER cluster",
	"join_group":         "READ GROUP g, DESCRIBE TOPIC t, DESCRIBE TOPIC u",
	"beat":               "READ GROUP g",
	"leave_group":        "READ GROUP g",
	"classic_join":       "READ GROUP g",
	"classic_sync":       "READ GROUP g",
	"classic_beat":       "READ GROUP g",
	"consumer_beat":      "READ GROUP g, DESCRIBE TOPIC t, DESCRIBE TOPIC u",
	"remove_members":     "READ GROUP g",
	"delete_offsets":     "DELETE GROUP g, READ TOPIC t",
	"commit_offsets":     "READ GROUP g, READ TOPIC t, READ TOPIC u",
	"fetch_offsets":      "DESCRIBE GROUP g, DESCRIBE TOPIC t",
	"reset_offsets":      "READ GROUP g, READ TOPIC t",
	"delete_group":       "DELETE GROUP g",
	"describe_group":     "DESCRIBE GROUP g",
	"list_groups":        "",
	"put_user":           "ALTER CLUSTER cluster",
	"sasl":               "",
	"authorize":          "READ TOPIC t, READ TOPIC u",
	"alter_credential":   "ALTER CLUSTER cluster",
	"delete_user":        "ALTER CLUSTER cluster",
	"describe_users":     "DESCRIBE CLUSTER cluster",
	"alter_quotas":       "ALTER_CONFIGS CLUSTER cluster",
	"describe_quotas":    "DESCRIBE_CONFIGS CLUSTER cluster",
	"admit":              "IDEMPOTENT_WRITE CLUSTER cluster, WRITE TOPIC some",
	"create_acls":        "ALTER CLUSTER cluster",
	"delete_acls":        "ALTER CLUSTER cluster",
	"describe_acls":      "DESCRIBE CLUSTER cluster",

	"init_transactor":      "WRITE TRANSACTIONAL_ID x",
	"add_to_transaction":   "WRITE TRANSACTIONAL_ID x, WRITE TOPIC t, READ GROUP g",
	"end_transaction":      "WRITE TRANSACTIONAL_ID x",
	"list_transactions":    "",
	"describe_transaction": "DESCRIBE TRANSACTIONAL_ID x",
	"abort_transaction":    "ALTER CLUSTER cluster",
	"enlist":               "CLUSTER_ACTION CLUSTER cluster",
	"restore_records":      "", // see TestNoACLMakesASuperUser
	"pause_commits":        "", // see TestNoACLMakesASuperUser
	"describe_shares":      "CLUSTER_ACTION CLUSTER cluster",
	"alter_share":          "CLUSTER_ACTION CLUSTER cluster",
	"write_marker":         "CLUSTER_ACTION CLUSTER cluster",
}

// filled returns a request of the given kind, about topics t and u and group g.
func filled(field protoreflect.FieldDescriptor) *api.Request {
	offset := func(topic string) *api.GroupOffset {
		return &api.GroupOffset{Partition: &api.GroupPartition{TopicId: 1, Topic: topic}}
	}
	x := &api.Transactor{TransactionalId: "x"}
	switch field.Name() {
	case "init_transactor":
		return api.NewRequest(&api.InitTransactorRequest{Transactor: x})
	case "add_to_transaction":
		return api.NewRequest(&api.AddToTransactionRequest{Transactor: x, Partitions: []*api.GroupPartition{{Topic: "t"}}, Group: "g"})
	case "end_transaction":
		return api.NewRequest(&api.EndTransactionRequest{Transactor: x})
	case "describe_transaction":
		return api.NewRequest(&api.DescribeTransactionRequest{TransactionalId: "x"})
	case "metadata":
		return api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: "t"}, {Name: "__groups"}, {Name: "u"}}})
	case "authorize":
		return api.NewRequest(&api.AuthorizeRequest{Resource: api.Acl_TOPIC, Names: []string{"t", "u"}, Operation: api.Acl_READ})
	case "await_records":
		return api.NewRequest(&api.AwaitRecordsRequest{Positions: []*api.AwaitRecordsRequest_Position{{Topic: &api.TopicRef{Name: "t"}}, {Topic: &api.TopicRef{Name: "u"}}}})
	case "acquire":
		return api.NewRequest(&api.AcquireRequest{Group: "g", Sources: []*api.AcquireRequest_Source{{Topic: &api.TopicRef{Name: "t"}}, {Topic: &api.TopicRef{Name: "u"}}}})
	case "alter_group_configs":
		return api.NewRequest(&api.AlterGroupConfigsRequest{Group: "g", Set: []*api.TopicConfig{
			{Name: "share.isolation.level", Value: "u"}, {Name: api.DeadLetterTopicConfig, Value: "t"},
		}})
	case "create_topic":
		return api.NewRequest(&api.CreateTopicRequest{Name: "t"})
	case "join_group":
		return api.NewRequest(&api.JoinGroupRequest{Group: "g", Topics: []string{"t", "u"}})
	case "consumer_beat":
		return api.NewRequest(&api.ConsumerBeatRequest{
			Group: "g", Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}}, Pattern: &api.ConsumerBeatRequest_Pattern{Topics: []string{"u"}},
		})
	case "delete_offsets":
		return api.NewRequest(&api.DeleteOffsetsRequest{Group: "g", Partitions: []*api.GroupPartition{{TopicId: 1, Topic: "t"}}})
	case "commit_offsets":
		return api.NewRequest(&api.CommitOffsetsRequest{Group: "g", Offsets: []*api.GroupOffset{offset("t"), offset("u")}})
	case "fetch_offsets":
		return api.NewRequest(&api.FetchOffsetsRequest{Group: "g", Partitions: []*api.GroupPartition{{TopicId: 1, Topic: "t"}}})
	case "reset_offsets":
		return api.NewRequest(&api.ResetOffsetsRequest{Group: "g", Offsets: []*api.GroupOffset{offset("t")}})
	}
	q := &api.Request{}
	body := q.ProtoReflect().Mutable(field).Message()
	if f := body.Descriptor().Fields().ByName("topic"); f != nil {
		body.Set(f, protoreflect.ValueOfMessage((&api.TopicRef{Name: "t", Id: 7}).ProtoReflect()))
	}
	if f := body.Descriptor().Fields().ByName("group"); f != nil && f.Kind() == protoreflect.StringKind {
		body.Set(f, protoreflect.ValueOfString("g"))
	}
	return q
}

// wide maps a kind of request to a cluster-wide permission that allows the request on its own.
var wide = map[string]Need{"create_topic": cluster(api.Acl_CREATE), "metadata": cluster(api.Acl_ALTER), "init_producer": cluster(api.Acl_IDEMPOTENT_WRITE),
	"admit": cluster(api.Acl_IDEMPOTENT_WRITE)}

// instead maps a kind of request to an alternative ACL operation that also permits it. A metadata
// request normally needs DESCRIBE on a topic, but DESCRIBE_CONFIGS is accepted too.
var instead = map[string]api.Acl_Operation{"metadata": api.Acl_DESCRIBE_CONFIGS}

// The permission table above (var wanted) must cover every kind of request. A request is refused if
// its sender lacks one of the permissions listed there.
func TestEveryRequestHasItsNeeds(t *testing.T) {
	bodies := (&api.Request{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	for i := range bodies.Len() {
		field := bodies.Get(i)
		want, listed := wanted[string(field.Name())]
		if !listed {
			t.Errorf("%s: the table does not say what it takes", field.Name())
			continue
		}
		q := filled(field)
		var needs []Need
		Check(q, func(n Need) bool {
			needs = append(needs, n)
			return n != wide[string(field.Name())]
		})
		if got := text(needs); got != want {
			t.Errorf("%s takes %q, want %q", field.Name(), got, want)
		}
		for _, lack := range needs {
			all := wide[string(field.Name())]
			if _, ok := Check(q, func(n Need) bool { return n == all }); ok != (all != Need{}) {
				t.Errorf("%s with %v alone: %v", field.Name(), all, ok)
			}
			missing, ok := Check(q, func(n Need) bool { return n != lack && n != all && n.Operation != instead[string(field.Name())] })
			if ok != (lack == all) || !ok && missing != lack {
				t.Errorf("%s without %v: %v, %v", field.Name(), lack, missing, ok)
			}
			if code := lack.Error("User:x").Code.String(); !strings.HasPrefix(code, lack.Resource.String()) {
				t.Errorf("%s without %v: %s", field.Name(), lack, code)
			}
		}
	}
	if _, ok := Check(&api.Request{}, func(Need) bool { return false }); !ok {
		t.Error("the request that opens a link needs a permission")
	}
}

func TestWritesOfATransactionNeedItsID(t *testing.T) {
	x := &api.Transactor{TransactionalId: "x"}
	for _, q := range []*api.Request{api.NewRequest(&api.ProduceRequest{Transactor: x}), api.NewRequest(&api.CommitOffsetsRequest{Transactor: x})} {
		if missing, ok := Check(q, func(n Need) bool { return n != transact(x) }); ok || missing != transact(x) {
			t.Errorf("%v without the id: %v, %v", q, missing, ok)
		}
		if _, ok := Check(q, func(n Need) bool { return n == transact(x) }); ok {
			t.Errorf("%v is allowed with the id alone", q)
		}
	}
}

func TestAnswersAboutTransactionsAreFiltered(t *testing.T) {
	partitions := []*api.GroupPartition{{Topic: "public"}, {Topic: "secret"}}
	for _, r := range []*api.Response{
		api.NewResponse(&api.ListTransactionsResponse{Transactions: []*api.TransactionInfo{{TransactionalId: "public"}, {TransactionalId: "secret"}}}),
		api.NewResponse(&api.DescribeTransactionResponse{Transaction: &api.TransactionInfo{Partitions: partitions}}),
		api.NewResponse(&api.FetchOffsetsResponse{Staged: partitions}),
	} {
		got := Filter(r, func(n Need) bool { return n.Name == "public" }).String()
		if strings.Contains(got, "secret") || !strings.Contains(got, "public") || !strings.Contains(r.String(), "secret") {
			t.Errorf("%v is filtered to %s", r, got)
		}
	}
}

func text(needs []Need) string {
	var out []string
	for _, n := range needs {
		name := n.Name
		if n.Some {
			name = "some"
		}
		out = append(out, fmt.Sprintf("%v %v %s", n.Operation, n.Resource, name))
	}
	return strings.Join(out, ", ")
}

// A request that has only a topic's id, and not its name, is always denied, because ACLs contain
// only names.
func TestIDsAreNoNames(t *testing.T) {
	x := NewIndex([]Rule{{"User:x", api.Acl_ALL_OPERATIONS, api.Acl_TOPIC, Any, api.Acl_LITERAL, api.Acl_ALLOW, ""}})
	q := api.NewRequest(&api.FetchRequest{Topic: &api.TopicRef{Id: 7}})
	missing, ok := Check(q, func(n Need) bool { return x.Allows("User:x", n) })
	if ok || !strings.Contains(missing.Error("User:x").Message, "name") {
		t.Errorf("%v, %v", ok, missing.Error("User:x"))
	}
}

// Whoever may alter the configs of a topic may also see that topic, but no other.
func TestConfigsAreSeen(t *testing.T) {
	x := NewIndex([]Rule{{"User:x", api.Acl_ALTER_CONFIGS, api.Acl_TOPIC, "mine", api.Acl_PREFIXED, api.Acl_ALLOW, ""}})
	may := func(n Need) bool { return x.Allows("User:x", n) }
	ask := func(topics ...*api.TopicRef) bool {
		_, ok := Check(api.NewRequest(&api.MetadataRequest{Topics: topics}), may)
		return ok
	}
	if !ask(&api.TopicRef{Name: "mine"}) || !ask(&api.TopicRef{Name: "mine-too", Id: 7}) {
		t.Error("the topic is hidden")
	}
	if ask(&api.TopicRef{Name: "other"}) || ask(&api.TopicRef{Id: 7}) {
		t.Error("another topic is shown")
	}
	r := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{Name: "mine"}, {Name: "other"}}})
	if list := Filter(r, may).GetMetadata().Topics; len(list) != 1 || list[0].Name != "mine" {
		t.Errorf("shown are %v", list)
	}
}

// Filter removes from a response the topics and groups that the client lacks DESCRIBE permission
// for. It does not modify the original response.
func TestFilterLeavesOut(t *testing.T) {
	may := func(n Need) bool { return n.Operation == api.Acl_DESCRIBE && n.Name == "mine" }
	for _, r := range []*api.Response{
		{Id: 1, Body: &api.Response_Metadata{Metadata: &api.MetadataResponse{
			ClusterId: "c", NodeId: 2, MetaLeader: 3, Level: 1, Nodes: []*api.NodeInfo{{Id: 2}},
			Topics: []*api.TopicInfo{{Name: "other"}, {Name: "mine"}, {Name: "__groups"}}}}},
		{Id: 2, Body: &api.Response_ListGroups{ListGroups: &api.ListGroupsResponse{Groups: []*api.GroupSummary{{Group: "other"}, {Group: "mine"}}}}},
		{Id: 3, Body: &api.Response_FetchOffsets{FetchOffsets: &api.FetchOffsetsResponse{Offsets: []*api.GroupOffset{
			{Partition: &api.GroupPartition{Topic: "other"}}, {Partition: &api.GroupPartition{Topic: "mine"}}, {Partition: &api.GroupPartition{}}}}}},
	} {
		r.ClusterId = "c"
		before := proto.CloneOf(r)
		got := Filter(r, may)
		if !proto.Equal(r, before) {
			t.Errorf("%v has become %v", before, r)
		}
		if text := fmt.Sprint(got); strings.Contains(text, "other") || !strings.Contains(text, "mine") {
			t.Errorf("%v is shown as %v", r, got)
		}
		if all := Filter(r, func(n Need) bool { return n.Resource != api.Acl_CLUSTER }); !proto.Equal(all, before) {
			t.Errorf("who may describe all is shown %v of %v", all, before)
		}
	}
	moves := func(n Need) bool { return n == cluster(api.Acl_ALTER) }
	m := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{Name: "other"}}})
	if len(Filter(m, moves).GetMetadata().Topics) != 1 {
		t.Error("who may move replicas is not shown all that a node has")
	}
	named := api.NewResponse(&api.MetadataResponse{Topics: []*api.TopicInfo{{Name: "__groups"}}})
	if len(Filter(named, may).GetMetadata().Topics) != 1 {
		t.Error("nobody finds the coordinators")
	}
}

func TestUsers(t *testing.T) {
	good := User{Name: "alice", Credential: Credential{strings.Repeat("s", 16), MinIterations, strings.Repeat("k", KeyBytes), strings.Repeat("v", KeyBytes)}}
	if err := good.Check(); err != nil {
		t.Fatal(err)
	}
	for what, spoil := range map[string]func(*User){
		"no name":         func(u *User) { u.Name = "" },
		"a space":         func(u *User) { u.Name = "a b" },
		"a long name":     func(u *User) { u.Name = strings.Repeat("x", MaxUserBytes+1) },
		"few iterations":  func(u *User) { u.Iterations = MinIterations - 1 },
		"many iterations": func(u *User) { u.Iterations = MaxIterations + 1 },
		"a short salt":    func(u *User) { u.Salt = "s" },
		"a long salt":     func(u *User) { u.Salt = strings.Repeat("s", maxSaltBytes+1) },
		"no stored key":   func(u *User) { u.StoredKey = "" },
		"no credential":   func(u *User) { u.Credential = Credential{} },
		"the wrong hash":  func(u *User) { u.SHA512 = u.Credential },
		"a short key":     func(u *User) { u.ServerKey = "v" },
	} {
		u := good
		spoil(&u)
		if u.Check() == nil {
			t.Errorf("%s is fine", what)
		}
	}
	decoy := Decoy("secret", "nobody")
	if err := (User{"nobody", decoy, ScramSHA512.Decoy("secret", "nobody")}).Check(); err != nil || decoy != Decoy("secret", "nobody") {
		t.Errorf("a decoy is to look like a user, always the same: %v", err)
	}
	for _, other := range []Credential{Decoy("secret", "somebody"), Decoy("another", "nobody")} {
		if slices.Contains([]string{other.Salt, other.StoredKey, other.ServerKey}, decoy.Salt) || other.Salt == decoy.Salt {
			t.Error("two decoys share a salt")
		}
	}
}

func TestNoACLMakesASuperUser(t *testing.T) {
	for _, body := range []api.RequestBody{&api.RestoreRecordsRequest{}, &api.PauseCommitsRequest{}, &api.DescribeUsersRequest{WithCredentials: true}} {
		missing, ok := Check(api.NewRequest(body), func(Need) bool { return true })
		if e := missing.Error("User:x"); ok || e.Code != api.Code_CLUSTER_AUTHORIZATION_FAILED || !strings.Contains(e.Message, "not a super user") {
			t.Errorf("%T with all permissions: %v, %v", body, ok, e)
		}
	}
}
