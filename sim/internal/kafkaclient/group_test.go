package kafkaclient

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/world"
)

// A member has read a partition since generation 9. The group's shard is then lost, so that its generations begin
// again, and another member gets the partition in generation 1.
func TestOwnersAfterTheRecoveryOfTheirShard(t *testing.T) {
	for _, c := range []struct {
		name string
		// recovers: the operator recovers the shard. joins: the coordinator's log has the second member.
		recovers, joins bool
		// timeLeft is how long the timeouts of the first member still protect it.
		timeLeft         env.Time
		admitted, shared bool
	}{
		{name: "without a recovery, the lower generation is outdated", joins: true},
		{name: "the log has the member", recovers: true, joins: true, admitted: true},
		{name: "the log lacks the member", recovers: true},
		{name: "the first member may still read", recovers: true, joins: true, timeLeft: env.Millisecond, admitted: true, shared: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, cluster := newDrill(t)
			operator := excusetest.NewOperator(t, cluster, soleNode)
			shards := cluster.Oracle.Meta().Shards()
			shard := int32(api.GroupShard(plan.KafkaGroupName, len(shards)))
			if c.recovers {
				operator.LoseShard(shard)
				operator.Recover(api.GroupsTopic, shard)
			}
			if c.joins {
				coordinator, _, _ := cluster.Oracle.Leader(cluster.Oracle.Meta().Shards()[shard].Group)
				operator.Ask(coordinator, &api.ClassicJoinRequest{
					Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: plan.KafkaGroupName,
					Member: &api.KafkaMember{Id: "second"}, Admission: api.ClassicJoinRequest_NEW,
					SessionMs: 30_000, RebalanceMs: 2_500, ProtocolType: "consumer", Protocols: []*api.NamedBytes{{Name: "range"}},
				})
			}

			g := NewGroup(d.Run, nil)
			owner := func(id string, generation int32) *ownership {
				host := cluster.World.Host(env.Endpoint(id), world.Config{Client: true})
				m := &membership{
					router: &router{process: &process{Config: Config{Run: d.Run, Host: host}}}, protocol: &classic{},
					coordinator: coordinator{name: plan.KafkaGroupName}, id: id, generation: generation,
				}
				return &ownership{partition: place{Topic: excusetest.KeptTopic}, member: &member{membership: m}, generation: generation}
			}
			first := owner("first", 9)
			first.member.safeUntil = cluster.World.Agenda.Now() + c.timeLeft
			g.admit(first)
			if admitted := g.admit(owner("second", 1)); admitted != c.admitted {
				t.Errorf("the second member is admitted: %t, want %t", admitted, c.admitted)
			}
			v := d.Run.Violation()
			if (v != nil) != c.shared || c.shared && v.Name != SharedPartition {
				t.Errorf("the violation is %+v; want %s: %t", v, SharedPartition, c.shared)
			}
		})
	}
}

// A member of a share group is told that it is unknown, although its session has not run out.
func TestOnlyTheRecoveryOfItsShardEndsAShareSession(t *testing.T) {
	for _, c := range []struct {
		name string
		// otherShard: the recovered shard does not store the group. renewed: a heartbeat has succeeded since.
		otherShard, renewed, wrong bool
	}{
		{name: "its shard is recovered"},
		{name: "another shard is recovered", otherShard: true, wrong: true},
		{name: "the recovery is older than the last heartbeat", renewed: true, wrong: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, cluster := newDrill(t)
			operator := excusetest.NewOperator(t, cluster, soleNode)
			m := &shareMember{coordinator: &coordinator{router: d.router, name: "queue"}}
			m.renewedAt, m.safeUntil = cluster.World.Agenda.Now(), 3600*env.Second
			shards := len(cluster.Oracle.Meta().Shards())
			shard := int(api.GroupShard(m.name, shards))
			if c.otherShard {
				shard = (shard + 1) % shards
			}
			operator.LoseShard(int32(shard))
			operator.Recover(api.GroupsTopic, int32(shard))
			cluster.Run(env.Second)
			if c.renewed {
				m.renewedAt = cluster.World.Agenda.Now()
			}

			m.checkSession(cluster.World.Agenda.Now(), unknownMemberID)
			if v := d.Run.Violation(); (v != nil) != c.wrong || c.wrong && v.Name != WrongAnswer {
				t.Errorf("the violation is %+v; want %s: %t", v, WrongAnswer, c.wrong)
			}
		})
	}
}
