package adversary

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// membership is what a Kafka client has last told a coordinator about itself.
type membership struct {
	coordinator   env.Endpoint
	group, member string
}

func (a *Adversary) noteMembership(from, to env.Endpoint, q *api.Request) {
	join, beat, modern := q.GetClassicJoin(), q.GetClassicBeat(), q.GetConsumerBeat()
	if who := cmp.Or(join.GetMember(), beat.GetMember(), modern.GetMember()); who.GetId() != "" && !modern.GetShare() {
		if a.memberships == nil {
			a.memberships = make(map[string]membership)
		}
		a.memberships[recording.Name(from)] = membership{to, cmp.Or(join.GetGroup(), beat.GetGroup(), modern.GetGroup()), who.GetId()}
	}
}

// LeaveFor takes a Kafka client whose process has just ended out of its consumer group, if it has one. To the
// coordinator that is a consumer which is closed in the middle of a request.
func (a *Adversary) LeaveFor(client env.Endpoint) {
	if m, ok := a.memberships[recording.Name(client)]; ok {
		q := &api.RemoveMembersRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: m.group, Members: []*api.KafkaMember{{Id: m.member}}}
		a.client().ask(m.coordinator, api.NewRequest(q), func(*api.Response) {})
	}
}
