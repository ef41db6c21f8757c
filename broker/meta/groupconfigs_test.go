package meta

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func (l settingsLab) groupEdits(group, text string) *api.AlterGroupConfigsRequest {
	r := l.edits(text)
	return &api.AlterGroupConfigsRequest{Group: group, Set: r.Set, Unset: r.Unset}
}

func TestGroupConfigsFollowDefaultsAndBounds(t *testing.T) {
	l := newSettingsLab(t, api.ShareLevel)
	for _, step := range []struct {
		change     api.RequestBody
		own, other int
	}{
		{l.groupEdits("g", "share.delivery.count.limit=9"), 9, 5},
		{l.edits("group.share.delivery.count.limit=20"), 9, 20},
		{l.edits("group.share.max.delivery.count.limit=4"), 4, 20},
		{l.edits("group.share.max.delivery.count.limit"), 9, 20},
		{l.groupEdits("g", "share.delivery.count.limit"), 20, 20},
	} {
		err := l.do(step.change)
		l.Recover("d", []Survivor{{ID: 1, Token: []byte("1"), Address: "n1:1"}})
		if own, other := l.GroupConfig("g").DeliveryLimit, l.GroupConfig("h").DeliveryLimit; err != nil || own != step.own || other != step.other {
			t.Errorf("%v: the limits are %d and %d (%v)", step, own, other, err)
		}
	}
	if left := l.DescribeGroupConfigs("").Groups; len(left) > 0 {
		t.Errorf("%v is still listed", left)
	}
}

func TestRefusedGroupConfigs(t *testing.T) {
	const valid = "share.delivery.count.limit=3 "
	for _, c := range []struct {
		level              api.Level
		group, edits, want string
	}{
		{10, "g", valid, "needs cluster level 11"},
		{11, "", valid, "1 to 249 bytes"},
		{11, "g", "", "nothing is to be changed"},
		{11, "g", valid + "colour", `no config "colour"`},
		{11, "g", valid + valid, "twice"},
		{11, "g", valid + "consumer.session.timeout.ms=60001", "group.consumer.max.session.timeout.ms"},
		{11, "g", "errors.deadletterqueue.topic.name=dead", "needs cluster level 12"},
		{11, "g", "errors.deadletterqueue.copy.record.enable=TRUE", "needs cluster level 12"},
		{12, "g", "errors.deadletterqueue.topic.name=__dead", `does not begin with "__"`},
		{12, "g", "errors.deadletterqueue.topic.name=a/b", "the name of a topic"},
	} {
		l := newSettingsLab(t, c.level)
		r := l.groupEdits(c.group, c.edits)
		for _, err := range []*api.Error{l.Validate(api.NewRequest(r)).Error, l.do(r)} {
			if !strings.Contains(err.GetMessage(), c.want) || len(l.groupConfigs) > 0 {
				t.Errorf("%q: %v, want %q and no change", c.edits, err, c.want)
			}
		}
	}
}

func TestDeadLetterTopicNeedsItsPrefixAndItsConfig(t *testing.T) {
	l := newSettingsLab(t, api.ProductionLevel)
	enabled := l.edits("errors.deadletterqueue.group.enable=true").Set
	l.do(&api.CreateTopicRequest{Name: "dlq.plain", Partitions: 1})
	l.do(&api.CreateTopicRequest{Name: "dlq.a", Partitions: 1, Configs: enabled})
	l.do(&api.CreateTopicRequest{Name: "dead", Partitions: 1, Configs: enabled})
	for _, c := range []struct{ prefix, topic, refusal string }{
		{"", "dlq.a", ""},
		{"", "dlq.plain", "does not take dead letters"},
		{"", "dlq.missing", "does not exist"},
		{"", "dead", `does not begin with "dlq."`},
		{"=de", "dlq.a", `does not begin with "de"`},
		{"=", "dead", ""},
	} {
		l.do(l.edits(string(deadLetterPrefix) + c.prefix))
		if _, e := l.DeadLetterTopic(c.topic); (e == nil) != (c.refusal == "") || !strings.Contains(e.GetMessage(), c.refusal) {
			t.Errorf("%+v: %v", c, e)
		}
	}
}

func TestConfiguredGroupsAreLimited(t *testing.T) {
	l := newSettingsLab(t, api.ShareLevel)
	const edit = "share.auto.offset.reset=earliest"
	for i := range MaxConfiguredGroups {
		l.groupConfigs.alter(l.groupEdits(fmt.Sprint(i), edit))
	}
	if known, further := l.do(l.groupEdits("7", edit)), l.do(l.groupEdits("g", edit)); known != nil || further == nil {
		t.Errorf("a known group gets %v, and a further one %v", known, further)
	}
}

func TestStartByDuration(t *testing.T) {
	for text, want := range map[string]api.Milliseconds{
		"PT0S": 0, "P1D": 86_400_000, "pt1h2m3.45s": 3_723_450, "PT0,0019S": 1, "P9999999999D": 9_999_999_999 * 86_400_000,
		"": -1, "P": -1, "P1DT": -1, "P1M": -1, "-PT1S": -1, "P99999999999D": -1, "PnDTnHnMn.nS": -1,
	} {
		l := newSettingsLab(t, api.ShareLevel)
		err := l.do(l.groupEdits("g", "share.auto.offset.reset=by_duration:"+text))
		if got := l.GroupConfig("g"); (err != nil) != (want < 0) || err == nil && (got.Start != api.OffsetSpec_AT_TIME || got.StartAge != want) {
			t.Errorf("%q gives %+v (%v), want %d", text, got, err, want)
		}
	}
}
