package effects

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

func apply(t *testing.T, s *meta.State, body api.RequestBody) ([]byte, *api.Response) {
	t.Helper()
	data, err := meta.Encode(s.Level(), meta.Tag{}, 0, api.NewRequest(body))
	if err != nil {
		t.Fatal(err)
	}
	return data, s.Apply(data).Response
}

// smallCluster has a topic, and consumer groups that may grow.
func smallCluster(t *testing.T, level api.Level, nodes int) *meta.State {
	s, _ := meta.Found(level, "c", "n1:1", []byte("1"), 0)
	apply(t, s, &api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1})
	for n := 2; n <= nodes; n++ {
		apply(t, s, &api.JoinRequest{Token: fmt.Append(nil, n), Address: fmt.Sprint("n", n, ":1"), Level: uint64(api.HighestLevel)})
	}
	apply(t, s, &api.CreateTopicRequest{Name: "t", Partitions: 2})
	return s
}

func TestEveryCommandOfMetaHasAPart(t *testing.T) {
	for _, name := range commandNames {
		p := parts[name]
		if rehearsed := p.times > 0 && p.draw != nil; rehearsed == (p.whyNot != "") {
			t.Errorf("meta's command %s needs a row in parts, with either a draw or the reason why it is not rehearsed", name)
		}
	}
	for _, name := range without(slices.Sorted(maps.Keys(parts)), commandNames...) {
		t.Errorf("parts has a row for %s, which is no command of meta", name)
	}
}

// A command that is drawn but always refused would be rehearsed in name only.
func TestEveryEncodingOfACommandIsAccepted(t *testing.T) {
	missing := slices.DeleteFunc(meta.CommandKinds(), func(k meta.CommandKind) bool { return parts[k.Name].whyNot != "" })
	for seed := uint64(0); seed < 1000 && len(missing) > 0; seed++ {
		level := []api.Level{0, api.HighestLevel}[seed%2]
		accepted, err := NewMeta().rehearse(smallCluster(t, level, 3+int(seed%3)), prng.New(seed))
		if err != nil {
			t.Fatal(err)
		}
		for _, data := range accepted {
			head, _ := command.Read(codec.NewReader(data))
			missing = slices.DeleteFunc(missing, func(k meta.CommandKind) bool { return k.Number == head.Kind })
		}
	}
	if len(missing) > 0 {
		t.Errorf("no rehearsal has had these commands accepted: %v", missing)
	}
}

// Meta carries out one command, and the rules are told of another that differs in one point.
func TestNearlyTheRightEffectIsWrong(t *testing.T) {
	b := &burst{random: prng.New(1)}
	decoy, old, next := b.bytes(access.KeyBytes), b.credential(access.ScramSHA256), b.credential(access.ScramSHA256)
	acl := func(op api.Acl_Operation) []*api.Acl {
		return []*api.Acl{{Principal: "User:ann", Operation: op, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW}}
	}
	limit := func(group string) api.RequestBody {
		return &api.AlterGroupConfigsRequest{Group: group, Set: []*api.TopicConfig{{Name: "share.delivery.count.limit", Value: "3"}}}
	}
	moved := func(address string) api.RequestBody {
		return &api.UpdateNodeRequest{NodeId: 2, Token: []byte("2"), Address: address, Revision: 1}
	}
	const group, term = 2, 7
	for name, c := range map[string]struct{ done, asked api.RequestBody }{
		"a password stays":         {&api.PutUserRequest{Name: "ann", Credential: old, Decoy: decoy}, &api.PutUserRequest{Name: "ann", Credential: next, Decoy: decoy}},
		"an ACL stays":             {&api.DeleteAclsRequest{Filters: acl(api.Acl_WRITE)}, &api.DeleteAclsRequest{Filters: acl(api.Acl_READ)}},
		"another group's config":   {limit("a"), limit("b")},
		"another address":          {moved("a:1"), moved("b:1")},
		"a late end of a recovery": {&api.EndRecoveryRequest{Group: group, Term: term}, &api.EndRecoveryRequest{Group: group, Term: term - 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s, before := smallCluster(t, api.HighestLevel, 3), meta.New()
			apply(t, s, &api.PutUserRequest{Name: "ann", Credential: old, Create: true, Decoy: decoy})
			apply(t, s, &api.CreateAclsRequest{Acls: acl(api.Acl_READ)})
			plan := &api.RecoveryPlan{Node: 1, Term: term, Revision: s.PartitionOf(group).Revision()}
			apply(t, s, &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "t"}, Plan: plan})
			if err := before.Restore(s.Save()); err != nil {
				t.Fatal(err)
			}
			done, response := apply(t, s, c.done)
			if err := NewMeta().Check(before, s, done, response); err != nil || response.Error != nil {
				t.Errorf("the right effect: %v, and the answer %v", err, response)
			}
			asked, _ := meta.Encode(s.Level(), meta.Tag{}, 0, api.NewRequest(c.asked))
			if NewMeta().Check(before, s, asked, response) == nil {
				t.Error("the wrong effect passes")
			}
		})
	}
}

func TestProducerGetsNoEpochTwice(t *testing.T) {
	s, rules := smallCluster(t, api.HighestLevel, 1), NewMeta()
	data, response := apply(t, s, &api.InitProducerRequest{})
	if err := rules.Check(s, s, data, response); err != nil {
		t.Error(err)
	}
	if rules.Check(s, s, data, response) == nil {
		t.Error("the same id and epoch pass a second time")
	}
}
