package meta

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/logclock"
)

// TestScripts runs testdata/*.txt. Each command is followed by ---- and its answer.
// Every file begins with a cluster of node 1.
//
//	join token=T address=A [rack=R]
//	update node=N token=T address=A [rack=R]
//	create name=S [partitions=N] [replicas=N] [segment=N] [configs=NAME:VALUE,...]
//	       [silent=N,...] [on=N,.../N,...]
//	alter name=S [set=NAME:VALUE,...] [unset=NAME,...]
//	add name=S partitions=N [silent=N,...] [on=N,.../N,...]
//	configs name=S
//	delete name=S [topic=N]
//	producer [id=N epoch=N]
//	move name=S [partition=N] [from=N] [to=N]
//	reassign name=S [partition=N] to=N,... [keep=1]
//	cancel name=S [partition=N]
//	elect [name=S] [partition=N] node=N
//	remove node=N
//	drain node=N
//	undrain node=N
//	demote node=N
//	undemote node=N
//	recover name=S [partition=N] node=N [replica=N] term=N revision=N
//	recovered group=N term=N
//	user name=S salt=N
//	password name=S salt=N
//	drop name=S
//	users                             lists the users, with their salts, and the ACLs
//	allow principal=S name=S
//	forget [principal=S] [name=S]
//	changed [group=N] index=N voters=N,... [learners=N,...] [revision=N]
//	raise                             raises the cluster level to the highest
//	grow [silent=N,...]               the leader's command that gives __groups more replicas or racks
//	voters [silent=N,...]             lists the voters that the meta group should have
//	wait minutes=N                    advances the time with one no-op command per minute
//	restart                           saves the state, and restores it into a new State
//	show                              lists nodes, partitions and the meta group's target members
//
// With silent=N,... a request that changes voters is first checked as the leader checks it.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &story{t: t, state: founded(t)}
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string { return s.run(d.Cmd, d.CmdArgs) })
	})
}

type story struct {
	t     *testing.T
	state *State
	now   api.Milliseconds
}

func (s *story) run(name string, given []datadriven.CmdArg) string {
	args := arguments{s.t, map[string]string{}}
	for _, arg := range given {
		args.values[arg.Key] = arg.Vals[0]
	}
	switch name {
	case "wait":
		for range args.number("minutes") {
			s.now += logclock.MaxStep
			s.state.Apply(encode(s.t, s.now, removeNode(999)))
		}
		return "ok"
	case "raise":
		return describe(s.state.Apply(s.state.EncodeRaise(Tag{}, s.now, api.HighestLevel)).Response)
	case "restart":
		s.state = restarted(s.t, s.state)
		return "ok"
	case "show":
		return show(s.state)
	case "users":
		return showAccess(s.state.Access())
	case "configs":
		t := s.state.TopicByName(args.values["name"])
		text := fmt.Sprint("version ", t.ConfigVersion)
		for _, c := range s.state.Configs(t) {
			text += fmt.Sprintf("\n%s=%s%s", c.Name, c.Value, marks(c.IsDefault, " (default)", false, ""))
		}
		return text
	}
	var silent []api.NodeID
	for _, node := range args.list("silent") {
		silent = append(silent, api.NodeID(node))
	}
	switch name {
	case "grow":
		return describe(s.state.Apply(EncodeGrowGroups(Tag{}, s.now, silent)).Response)
	case "voters":
		voters, _ := s.state.LiveMetaConfig(silent)
		return fmt.Sprint(voters)
	}
	request := args.request(name)
	data, err := Encode(s.state.Level(), Tag{Origin: 1, Number: 1}, s.now, request, silent...)
	if err == nil && ChangesVoters(request) {
		err = s.state.CheckMajority(request, silent)
	}
	if err != nil {
		return err.Error()
	}
	return describe(s.state.Apply(data).Response)
}

// describe writes an answer in a form of our own, because the text form of protobuf varies.
func describe(r *api.Response) string {
	if r.Error != nil {
		return r.Error.Error()
	}
	switch body := r.Body.(type) {
	case *api.Response_CreateTopic:
		return fmt.Sprint("topic ", body.CreateTopic.Id)
	case *api.Response_InitProducer:
		return fmt.Sprintf("producer %d epoch %d", body.InitProducer.ProducerId, body.InitProducer.Epoch)
	case *api.Response_Join:
		return fmt.Sprintf("node %d of cluster %s, meta replica %d", body.Join.NodeId, body.Join.ClusterId, body.Join.MetaReplica)
	}
	return "ok"
}

func show(s *State) string {
	var b strings.Builder
	for _, n := range s.Nodes() {
		fmt.Fprintf(&b, "node %d %s%s%s\n", n.ID, n.Address, marks(n.Rack != "", " in "+n.Rack, n.Draining, " draining"), marks(n.Voter, " voter", n.Removing, " removing")+marks(s.Demotions().Has(n.ID), " demoted", false, ""))
	}
	for _, t := range s.Topics() {
		for _, p := range t.Partitions {
			fmt.Fprintf(&b, "%s group %d:", p, p.Group)
			for _, r := range p.Replicas {
				fmt.Fprintf(&b, " %d@%d%s", r.ID, r.Node, marks(r.Adding, "+", r.Removing, "-"))
			}
			fmt.Fprintln(&b, marks(p.Recovery.Pending, " recovering", false, ""))
		}
	}
	voters, learners := s.MetaConfig()
	fmt.Fprintf(&b, "meta wants voters %v learners %v", voters, learners)
	if s.PreferredMeta() != 0 {
		fmt.Fprint(&b, " led by node ", s.PreferredMeta())
	}
	return b.String()
}

func showAccess(v access.View) string {
	text := fmt.Sprint("version ", v.Version)
	for _, u := range v.Users {
		text += fmt.Sprintf("\n%s salt %d", u.Principal(), u.Salt[0])
	}
	for _, r := range v.Rules {
		text += "\n" + r.String()
	}
	return text
}

func marks(first bool, one string, second bool, two string) string {
	if !first {
		one = ""
	}
	if !second {
		two = ""
	}
	return one + two
}
