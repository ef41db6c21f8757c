package meta

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
)

func updateNode(node uint64, token, address string, revision uint64) *api.Request {
	return api.NewRequest(&api.UpdateNodeRequest{
		NodeId: node, Token: []byte(token), Address: address, Revision: revision})
}

// This test pins the encodings of commands and saved states that cluster level 1 adds. The
// encodings of cluster level 0 must not change.
func TestGoldenLevel1(t *testing.T) {
	s := founded(t)
	raise := s.EncodeRaise(Tag{Origin: 3, Number: 4}, 7, 1)
	if r := s.Apply(raise).Response; r.Error != nil || s.Level() != 1 {
		t.Fatalf("%v, and level %d", r.Error, s.Level())
	}
	joins := join("b", "h:2")
	joins.GetJoin().Level = 1
	update := updateNode(1, "token1", "h:3", 5)
	for _, q := range []*api.Request{joins, update, createTopic("t", 1, 1)} {
		if r := s.Apply(encodeAt(t, 1, 7, q)).Response; r.Error != nil {
			t.Fatalf("%v: %v", q, r.Error)
		}
	}
	for _, test := range []struct {
		name string
		got  []byte
		want string
	}{
		{"raise", raise, "0150030407" + "01" + "01"},
		{"join", encodeAt(t, 1, 7, joins), "0151030407" + "0162" + "03683a32" + "01"},
		{"update", encodeAt(t, 1, 7, update), "0152030407" + "01" + "06746f6b656e31" + "03683a33" + "05"},
		{"state", s.Save(), "0401" + "026331" + "80808020" + "0707" + "02010100" + "0000" +
			"02" + "0103683a33" + "06746f6b656e31" + "05" + "01" + "0203683a32" + "0162" + "00" + "00" +
			"01" + "010174" + "01" + "80808020" + "00" + "00" + "01" + "010100" + "0101" + "01" + "010100" +
			"0000" + "00000000"},
	} {
		if got := hex.EncodeToString(test.got); got != test.want {
			t.Errorf("%s is\n%s, want\n%s", test.name, got, test.want)
		}
	}
	restarted(t, s)
}

// While the cluster level is 0, a command that needs level 1 is refused with Outcome.Above set,
// because older nodes could not apply it. The state does not change, not even its clock.
func TestCommandsAboveTheLevel(t *testing.T) {
	for _, q := range []*api.Request{join("b", "h:2"), updateNode(1, "token1", "h:3", 5)} {
		s := founded(t)
		before := hex.EncodeToString(s.Save())
		out := s.Apply(encodeAt(t, 1, 7, q))
		if !out.Above || out.Response.GetError().GetCode() != api.Code_INVALID_REQUEST || hex.EncodeToString(s.Save()) != before {
			t.Errorf("%v: above %v, %v", q, out.Above, out.Response)
		}
	}
}

// Setting retention.ms=0 needs cluster level 1. At cluster level 0 every node refuses it, to stay
// consistent with nodes of the older release. The error explains this to the client.
func TestNoRetentionFromLevel1(t *testing.T) {
	none := []*api.TopicConfig{config("retention.ms", "0")}
	create := createTopic("u", 1, 1)
	create.GetCreateTopic().Configs = none
	for _, q := range []*api.Request{alter(&api.TopicRef{Name: "t"}, none), create} {
		s := founded(t)
		s.Apply(encode(t, 0, createTopic("t", 1, 1)))
		if _, err := Encode(0, Tag{}, 0, q); err.GetCode() != api.Code_INVALID_CONFIG || !strings.Contains(err.GetMessage(), "older release") {
			t.Errorf("at level 0 the leader says %v", err)
		}
		if a := q.GetAlterTopic(); a != nil && s.ValidateAlter(a).GetCode() != api.Code_INVALID_CONFIG {
			t.Error("a dry run would be fine")
		}
		before, entry := hex.EncodeToString(s.Save()), encodeAt(t, 1, 7, q)
		if out := s.Apply(entry); !out.Above || out.Response.GetError().GetCode() != api.Code_INVALID_CONFIG || hex.EncodeToString(s.Save()) != before {
			t.Errorf("at level 0 it is applied: %+v", out)
		}
		s.Apply(s.EncodeRaise(Tag{}, 0, 1))
		if out := s.Apply(entry); out.Above || out.Response.GetError() != nil {
			t.Errorf("at level 1: %+v", out)
		}
		restarted(t, s)
	}
}

func TestOlderReleaseJoinsNoHigherLevel(t *testing.T) {
	s := founded(t)
	s.Apply(s.EncodeRaise(Tag{}, 0, 1))
	if r := s.Apply(encode(t, 0, join("b", "h:2"))).Response; r.GetError().GetCode() != api.Code_NOT_READY || len(s.Nodes()) != 1 {
		t.Errorf("%v, and now there are %d nodes", r, len(s.Nodes()))
	}
}

// Each update of a node's address carries a revision number. The metadata keeps the address with
// the highest revision, even if the updates arrive out of order.
func TestLatestAddressStays(t *testing.T) {
	s := founded(t)
	s.Apply(s.EncodeRaise(Tag{}, 0, 1))
	for _, step := range []struct {
		address  string
		revision uint64
		want     string
	}{{"h:3", 3, "h:3"}, {"h:2", 2, "h:3"}, {"h:3", 3, "h:3"}, {"h:4", 4, "h:4"}} {
		s.Apply(encodeAt(t, 1, 0, updateNode(1, "token1", step.address, step.revision)))
		if got := s.Node(1).Address; got != step.want {
			t.Errorf("after %s of revision %d the node is at %s, want %s", step.address, step.revision, got, step.want)
		}
	}
}

func TestStateOfANewerRelease(t *testing.T) {
	s := founded(t)
	newer := s.Save()
	newer[0] = stateVersion + 1
	if err := s.Restore(newer); !errors.Is(err, command.ErrNewer) {
		t.Error(err)
	}
}

func TestHarmlessValuesWaitForTheirLevel(t *testing.T) {
	key := make([]byte, 32)
	for _, level := range []api.Level{api.ShareLevel - 1, api.ShareLevel} {
		l := newSettingsLab(t, level)
		for _, q := range []api.RequestBody{
			&api.CreateTopicRequest{Name: "t", Partitions: 1, Configs: l.edits("min.insync.replicas=2").Set},
			&api.AddPartitionsRequest{Topic: &api.TopicRef{Name: "t"}, Partitions: 2},
			&api.PutUserRequest{Name: "u", Create: true, Decoy: key, Credential: &api.ScramCredential{Salt: key[:4], Iterations: 4096, StoredKey: key, ServerKey: key}},
		} {
			if err := l.do(q); (err == nil) != (level == api.ShareLevel) {
				t.Errorf("at level %d, %v gets %v", level, q, err)
			}
		}
	}
}

// Several levels add fields to the saved state, and writer and reader must agree on where each begins.
func TestStateIsRestoredAtEveryLevel(t *testing.T) {
	s := example(t)
	for level := api.Level(1); level <= api.HighestLevel; level++ {
		if r := s.Apply(s.EncodeRaise(Tag{}, 0, level)).Response; s.Level() != level {
			t.Fatalf("level %d is not reached: %v", level, r)
		}
		s = restarted(t, s)
	}
}

// A node of 0.5 takes a principal with "Group:" for malformed, in a command and in a saved state.
func TestACLsForGroupsWaitForTheirLevel(t *testing.T) {
	acls := []*api.Acl{{
		Principal: "Group:shop", Operation: api.Acl_DESCRIBE_CONFIGS, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW,
	}}
	create, remove := api.NewRequest(&api.CreateAclsRequest{Acls: acls}), api.NewRequest(&api.DeleteAclsRequest{Filters: acls})
	for _, q := range []*api.Request{create, remove} {
		if _, err := Encode(api.ShareLevel, Tag{}, 0, q); !strings.Contains(err.GetMessage(), "needs cluster level 12") {
			t.Errorf("%v below its level: %v", q, err)
		}
	}
	s, _ := Found(api.ProductionLevel, "c1", "host1:9092", []byte("token1"), 0)
	if r := s.Apply(encodeAt(t, api.ProductionLevel, 0, create)).Response; r.Error != nil {
		t.Fatal(r.Error)
	}
	r := restarted(t, s).Apply(encodeAt(t, api.ProductionLevel, 0, remove)).Response
	if len(r.GetDeleteAcls().GetDeleted()) != 1 {
		t.Errorf("after a restart, the deletion gives %v", r)
	}
}
