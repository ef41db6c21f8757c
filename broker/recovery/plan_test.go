package recovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/segment"
)

// The raft groups of the cluster that newSurvey describes.
const t0, t1, shard api.GroupID = 1, 2, 3

// newSurvey describes one of five nodes. Its logs get five voters unless they have a configuration.
func newSurvey(node api.NodeID, logs ...Log) *Survey {
	state, _ := meta.Found(api.HighestLevel, "old", "n1:1", []byte{1}, 0)
	apply := func(body api.RequestBody) {
		data, _ := meta.Encode(state.Level(), command.Tag{}, 0, api.NewRequest(body))
		state.Apply(data)
	}
	for id := byte(2); id <= 5; id++ {
		apply(&api.JoinRequest{Token: []byte{id}, Address: fmt.Sprintf("n%d:1", id), Level: uint64(api.HighestLevel)})
	}
	apply(&api.CreateTopicRequest{Name: "t", Partitions: 2})
	apply(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1})
	s := &Survey{Cluster: "old", Node: meta.Survivor{ID: node, Token: []byte{byte(node)}}}
	for _, log := range append([]Log{{State: state.Save()}}, logs...) {
		if log.Replica = api.ReplicaID(node); log.Conf == nil {
			log.Conf = &raftpb.ConfState{Voters: []uint64{1, 2, 3, 4, 5}}
		}
		s.Logs = append(s.Logs, log)
	}
	return s
}

func mustPlan(t *testing.T, surveys ...*Survey) (*Plan, string) {
	t.Helper()
	plan, err := NewPlan([]*Folder{{Survey: surveys[0]}}, surveys)
	var text strings.Builder
	if err != nil || plan.Describe(&text) != nil {
		t.Fatal(err)
	}
	return plan, strings.Join(strings.Fields(text.String()), " ")
}

func TestBestLogWins(t *testing.T) {
	for _, c := range []struct{ loser, winner Log }{
		{Log{LastTerm: 2, Last: 9}, Log{LastTerm: 3, Last: 5}},
		{Log{Last: 4}, Log{Last: 5}},
		{Log{Last: 6, End: 6, Rebuilt: true, Destroyed: []partition.Gap{{To: 3}}}, Log{Last: 5, End: 5}},
		{Log{Last: 9, End: 9, Rebuilt: true, Destroyed: []partition.Gap{{To: 7}}}, Log{Last: 8, End: 8}},
		{Log{Last: 2, End: 1}, Log{Last: 9, End: 9, Rebuilt: true, Destroyed: []partition.Gap{{To: 7}}}},
		{Log{Last: 50, End: 50}, Log{Last: 90, Start: 60, End: 90, Rebuilt: true, Destroyed: []partition.Gap{{From: 61, To: 66}}}},
		{Log{Last: 70, End: 70}, Log{Last: 90, Start: 60, End: 90, Rebuilt: true, Destroyed: []partition.Gap{{From: 60, To: 65}}}},
	} {
		c.loser.Group, c.winner.Group = t0, t0
		a, b := newSurvey(1, c.loser), newSurvey(2, c.winner)
		plan, _ := mustPlan(t, a, b)
		if other, _ := mustPlan(t, b, a); plan.Partitions[0].Node != 2 || !reflect.DeepEqual(plan, other) {
			t.Errorf("%+v: node %d wins, and in the other order node %d", c, plan.Partitions[0].Node, other.Partitions[0].Node)
		}
	}
}

func TestPreviewAdmitsThatANewerLogIsDropped(t *testing.T) {
	behind := Log{Group: t0, Last: 8, Committed: 8, End: 8}
	_, text := mustPlan(t, newSurvey(1, behind), newSurvey(2, behind), newSurvey(3, Log{Group: t0, Last: 10, End: 10, Rebuilt: true, Destroyed: []partition.Gap{{To: 5}}}))
	for _, want := range []string{"t/0 1 offsets 0-7 0 offsets from 8", "Node 3 has a newer log of t/0, which ends at offset 10"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in: %s", want, text)
		}
	}
}

// An operator may put back the copy of a folder and recover it again, while the first attempt's clients run.
func TestTwoRecoveriesOfOneStateShareNoProducerIDs(t *testing.T) {
	firstID := func(nonce byte) int64 {
		survey, state := newSurvey(1), meta.New()
		survey.Nonce = []byte{nonce}
		plan, _ := mustPlan(t, survey)
		if err := state.Restore(plan.metadata.Machine); err != nil {
			t.Fatal(err)
		}
		data, _ := meta.Encode(state.Level(), command.Tag{}, 0, api.NewRequest(&api.InitProducerRequest{}))
		return state.Apply(data).Response.GetInitProducer().GetProducerId()
	}
	if a, b := firstID(1), firstID(2); max(a-b, b-a) < 1_000_000 {
		t.Errorf("the ids begin at %d and at %d", a, b)
	}
}

func TestSurvivorBecomesTheOnlyMember(t *testing.T) {
	for _, conf := range []*raftpb.ConfState{
		{Voters: []uint64{1}},
		{Voters: []uint64{2, 9}},
		{Voters: []uint64{2}, Learners: []uint64{1, 3}},
		{Voters: []uint64{2, 4}, VotersOutgoing: []uint64{1, 2, 3}, LearnersNext: []uint64{3}},
	} {
		plan, _ := mustPlan(t, newSurvey(1, Log{Group: t0, Conf: conf}))
		for _, e := range plan.Partitions[0].entries {
			if e.GetType() == raftpb.EntryNormal {
				continue
			}
			var err error
			if conf, err = replica.ConfAfter(conf, segment.Frame{Type: e.GetType(), Data: e.GetData()}); err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprint(conf.Voters, conf.VotersOutgoing, conf.Learners); got != "[1] [] []" {
			t.Errorf("the members are %s", got)
		}
	}
}

func TestOutcomeOfAnOpenTransaction(t *testing.T) {
	commit, abort, other := outcomes{7: {{3, true}}}, outcomes{7: {{3, false}}}, outcomes{7: {{2, true}, {4, true}}, 8: {{3, true}}}
	for _, c := range []struct {
		markers, decisions outcomes
		want, forgotten    bool
	}{
		{}, {commit, nil, true, false}, {nil, commit, true, false}, {abort, commit, false, false}, {commit, abort, true, false},
		{other, other, false, true}, {other, abort, false, false}, {outcomes{7: {{2, true}}, 8: {{4, true}}}, nil, false, false},
	} {
		open := []openTransaction{{Producer: 7, Number: 3}}
		a := newSurvey(1, Log{Group: t0, Open: open}, Log{Group: t1, Open: open})
		b := newSurvey(2, Log{Group: shard, State: consumergroup.New(api.HighestLevel, 1<<20).Save(), Decisions: c.decisions})
		b.Markers = c.markers
		want := []Transaction{{Producer: 7, Number: 3, Commit: c.want, Forgotten: c.forgotten, OpenIn: []string{"t/0", "t/1"}}}
		if plan, text := mustPlan(t, a, b); !reflect.DeepEqual(plan.Transactions, want) || strings.Contains(text, "MAY HAVE COMMITTED") != c.forgotten {
			t.Errorf("%+v: %+v\n%s", c, plan.Transactions, text)
		}
	}
}

func TestPreview(t *testing.T) {
	groups := consumergroup.New(api.HighestLevel, 1<<20)
	groups.Apply(consumergroup.EncodeCommit(command.Tag{}, 0, "g\x1b", consumergroup.Commit{Offsets: []consumergroup.Offset{
		{Partition: consumergroup.Partition{Topic: 1}, Offset: 9},
		{Partition: consumergroup.Partition{Topic: 1, Number: 1}, Offset: 4},
		{Partition: consumergroup.Partition{Topic: 8}, Offset: 4},
	}}))
	_, text := mustPlan(t, newSurvey(2,
		Log{Group: t0, Start: 3, Committed: 8, End: 10, ConfigVersion: 5}, Log{Group: shard, State: groups.Save()}, Log{Group: 9, Committed: 1, End: 1}))
	for _, want := range []string{
		"t/0 2 offsets 3-9 2 offsets from 10", "t/1 - nothing - EVERYTHING", "recovered-9/0 2 offsets 0-0",
		"New records get offsets from 137438953472 on", "Topic t loses the latest change", "can serve old clients",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in: %s", want, text)
		}
	}
}

func TestLogConfirmsItsTopic(t *testing.T) {
	s := newSurvey(1, Log{Group: t1})
	s.Logs[0].UnconfirmedTopics = 2
	if _, text := mustPlan(t, s); strings.Contains(text, "topic t is unconfirmed") || !strings.Contains(text, "topic __groups is unconfirmed") {
		t.Error(text)
	}
}

func TestRefusedSurveys(t *testing.T) {
	a, b, stale, foreign, empty := newSurvey(1), newSurvey(2), newSurvey(1), newSurvey(2), newSurvey(1)
	stale.Journal, foreign.Cluster, empty.Logs = "earlier", "other", nil
	begun := &Folder{Survey: a, Stage: Interrupted, agreed: []*Survey{a}}
	for _, c := range []struct {
		folders   []*Folder
		exchanged []*Survey
		want      string
	}{
		{[]*Folder{{Survey: a}, {Survey: a}}, nil, "twice"},
		{[]*Folder{{Survey: a}}, []*Survey{a, b, b}, "twice"},
		{[]*Folder{{Survey: a}, {Survey: foreign}}, nil, "one cluster"},
		{[]*Folder{{Survey: foreign}}, []*Survey{a, b}, "is of cluster"},
		{[]*Folder{{Survey: a}}, []*Survey{b}, "its own survey"},
		{[]*Folder{{Survey: a}}, []*Survey{stale, b}, "has changed"},
		{[]*Folder{begun}, []*Survey{a, b}, "another recovery"},
		{[]*Folder{begun, {Survey: b}}, nil, "none can be added"},
		{[]*Folder{{Survey: empty}}, nil, "metadata"},
	} {
		if _, err := NewPlan(c.folders, c.exchanged); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

func TestSurveyFileIsChecked(t *testing.T) {
	data := newSurvey(1, Log{Group: t0, End: 1234}).Encode()
	if s, err := DecodeSurvey(bytes.ReplaceAll(data, []byte(","), []byte(",\r\n "))); err != nil || !bytes.Equal(s.Encode(), data) {
		t.Errorf("with other white space: %v", err)
	}
	for _, bad := range [][]byte{nil, data[:len(data)/2], bytes.Replace(data, []byte(":1234"), []byte(":1235"), 1), []byte(`{"Surveys":[null]}`)} {
		if _, err := DecodeSurvey(bad); !errors.Is(err, ErrSurvey) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// No survey makes the planner panic, even with a valid checksum.
func FuzzSurvey(f *testing.F) {
	seed, _ := json.Marshal(newSurvey(1, Log{Group: t0, Open: []openTransaction{{7, 0, 3}}}, Log{Group: 9}))
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		var s Survey
		if _, err := DecodeSurvey(data); err == nil || json.Unmarshal(data, &s) != nil {
			return
		}
		read, err := DecodeSurvey(s.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if plan, err := NewPlan([]*Folder{{Survey: read}}, nil); err == nil && plan.Describe(io.Discard) != nil {
			t.Fatal("the plan cannot be described")
		}
	})
}

// The earlier release may have finished one of the survivors, by another plan.
func TestRecoveryOfSeveralSurvivorsNeedsOneRelease(t *testing.T) {
	begun := envelope{Format: format - 1, Node: 1, Surveys: []*Survey{newSurvey(1), newSurvey(2)}}.sealed()
	if _, err := unseal(begun.encode()); err == nil || !strings.Contains(err.Error(), "use one release") {
		t.Errorf("it gets %v", err)
	}
}

// An upgrade must not strand a recovery that an earlier release has begun.
func TestSurveyOfAnEarlierReleaseOpens(t *testing.T) {
	const text = `{"Format":1,"SHA256":"%s","Node":1,"Surveys":[{"Cluster":"old","Node":%s,"Taken":0,"Nonce":null,"Journal":"","Term":0,` +
		`"Logs":[{"Group":1,"Replica":1,"Last":9,"LastTerm":2,"Conf":null,"Start":5,"Committed":8,"End":8,"Trimmed":3,"ConfigVersion":0,"First":1}],` +
		`"Unreadable":null,"Markers":null}]}` + "\n"
	node, _ := json.Marshal(meta.Survivor{ID: 1})
	data := fmt.Appendf(nil, text, digest(fmt.Appendf(nil, text, "", node)), node)
	_, surveys, _ := bytes.Cut(data, []byte(`"Node"`))
	if s, err := DecodeSurvey(data); err != nil || !bytes.HasSuffix(s.Encode(), surveys) {
		t.Errorf("the survey is %+v: %v", s, err)
	}
}

func TestPreviewNamesALogThatMayFillAHole(t *testing.T) {
	kept := Log{Group: t0, Last: 90, End: 90, Rebuilt: true, Destroyed: []partition.Gap{{From: 10, To: 20}}}
	for _, c := range []struct {
		other Log
		want  bool
	}{
		{Log{End: 11}, true},
		{Log{End: 10}, false},
		{Log{Start: 19, End: 30}, true},
		{Log{Start: 20, End: 30}, false},
		{Log{End: 30, Destroyed: kept.Destroyed}, false},
		{Log{End: 30, Destroyed: []partition.Gap{{From: 5, To: 25}}}, false},
		{Log{End: 15, Destroyed: []partition.Gap{{From: 10, To: 15}}}, false},
		{Log{End: 30, Destroyed: []partition.Gap{{From: 10, To: 15}}}, true},
	} {
		c.other.Group = t0
		_, text := mustPlan(t, newSurvey(1, kept), newSurvey(2, c.other))
		if strings.Contains(text, "Node 2 may have offsets of t/0") != c.want || strings.Contains(text, "Node 1 may have") {
			t.Errorf("%+v: %s", c.other, text)
		}
	}
}

func TestOldCopyLeavesNoPromiseOfAMajority(t *testing.T) {
	for _, isOld := range []bool{false, true} {
		var surveys []*Survey
		for node := range api.NodeID(3) {
			surveys = append(surveys, newSurvey(node+1, Log{Group: t0}, Log{Group: t1}, Log{Group: shard, State: consumergroup.New(api.HighestLevel, 0).Save()}))
		}
		surveys[1].OutOfDate = isOld
		plan, text := mustPlan(t, surveys...)
		if plan.Needless == isOld || strings.Contains(text, "a majority survives") == isOld || strings.Contains(text, "Node 2 is an OLD COPY") != isOld {
			t.Errorf("with an old copy: %t; needless: %t; the plan says: %s", isOld, plan.Needless, text)
		}
	}
}
