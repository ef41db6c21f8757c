package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestVoterWaitsForASuccessorUnderStrain(t *testing.T) {
	for _, test := range []struct{ strained, successor bool }{{true, true}, {true, false}, {false, true}} {
		candidate, voter := follower(t), follower(t)
		request := deliverMessage(candidate, raftpb.MsgTimeoutNow, 2, 1)[0]
		if request.From, request.To = new(uint64(3)), new(uint64(1)); !test.successor {
			request.Context = nil
		}
		voter.cfg.Links = links{strained: test.strained, slowMessage: longAgo}
		voter.ForgetLeader()
		voter.Step(request)
		pump(voter)
		voter.Tick(2*electionTicks - 1)
		if waits := len(pump(voter)) == 0; waits != (test.strained && test.successor) {
			t.Errorf("%+v: the voter waits beyond its timeout: %v", test, waits)
		}
		if voter.Tick(2 * electionTicks); len(pump(voter)) == 0 {
			t.Errorf("%+v: the voter never calls an election", test)
		}
	}
}
