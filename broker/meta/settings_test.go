package meta

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// settingsLab is a cluster of one node.
type settingsLab struct {
	*State
	t *testing.T
}

func newSettingsLab(t *testing.T, level api.Level) settingsLab {
	s, _ := Found(level, "c", "n1:1", []byte("1"), 0)
	return settingsLab{s, t}
}

// edits reads NAME=VALUE to set, and NAME to unset.
func (settingsLab) edits(text string) *api.AlterSettingsRequest {
	r := &api.AlterSettingsRequest{}
	for _, word := range strings.Fields(text) {
		if name, value, sets := strings.Cut(word, "="); sets {
			r.Set = append(r.Set, &api.TopicConfig{Name: name, Value: value})
		} else {
			r.Unset = append(r.Unset, name)
		}
	}
	return r
}

// do applies a request, and goes on with the state as it is saved.
func (l settingsLab) do(body api.RequestBody) *api.Error {
	data, err := Encode(l.level, Tag{}, 0, api.NewRequest(body))
	err = cmp.Or(err, l.Apply(data).Response.GetError())
	if saved := l.Save(); l.Restore(saved) != nil || !bytes.Equal(l.Save(), saved) {
		l.t.Fatalf("the state after %v does not come back", body)
	}
	return err
}

func TestTopicsInheritDefaults(t *testing.T) {
	l := newSettingsLab(t, api.SettingsLevel)
	l.do(&api.CreateTopicRequest{Name: "plain", Partitions: 1})
	l.do(&api.CreateTopicRequest{Name: "own", Partitions: 1, Configs: l.edits("retention.ms=7").Set})
	l.do(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1})
	for _, step := range [][2]string{ // the retention and the version of each topic
		{"log.retention.hours=2", "7200000/1 7/1 -1/0"},
		{"log.retention.minutes=3", "180000/2 7/1 -1/0"},
		{"log.retention.hours=1 num.partitions=4", "180000/2 7/1 -1/0"},
		{"log.retention.minutes=-1", "-1/3 7/1 -1/0"},
		{"log.retention.ms=5", "5/4 7/1 -1/0"},
		{"log.cleanup.policy=compact", "-1/5 -1/2 -1/0"},
		{"log.cleanup.policy log.retention.ms log.retention.minutes", "3600000/6 7/3 -1/0"},
	} {
		err, got := l.do(l.edits(step[0])), []string{}
		for _, topic := range l.Topics() {
			time, _ := l.Retention(topic)
			got = append(got, fmt.Sprint(time, "/", topic.ConfigVersion))
		}
		if err != nil || strings.Join(got, " ") != step[1] {
			t.Errorf("after %s: %v (%v), want %s", step[0], got, err, step[1])
		}
	}
	if l.do(&api.CreateTopicRequest{Name: "new", Partitions: 1}); l.TopicByName("new").ConfigVersion == 0 {
		t.Error("the partitions of a new topic would not get its retention")
	}
}

func TestAdoptedLogsKeepTheirRecords(t *testing.T) {
	l := newSettingsLab(t, api.SettingsLevel)
	l.do(l.edits("log.retention.ms=1 log.retention.bytes=1 log.cleanup.policy=compact,delete"))
	topic := l.Adopt(9, 1)
	if time, size := l.Retention(topic); time != NoLimit || size != NoLimit || l.Compacted(topic) {
		t.Errorf("the topic has %v", l.Configs(topic))
	}
}

func TestDefaultFactorSparesTheGroups(t *testing.T) {
	l := newSettingsLab(t, api.SettingsLevel)
	l.do(l.edits("default.replication.factor=3"))
	plain, groups := l.do(&api.CreateTopicRequest{Name: "t", Partitions: 1}), l.do(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1})
	if plain.GetCode() != api.Code_INVALID_REPLICATION_FACTOR || groups != nil {
		t.Errorf("a topic gets %v, and that of the groups %v", plain, groups)
	}
}

func TestRefusedSettings(t *testing.T) {
	for _, c := range []struct {
		level       api.Level
		node        uint64
		edits, want string
	}{
		{8, 0, "num.partitions=2", "needs cluster level 9"},
		{10, 0, "replica.selector.class=", "needs cluster level 11"},
		{11, 0, "group.consumer.max.session.timeout.ms=9000", "change both at once"},
		{9, 0, "", "nothing is to be changed"},
		{9, 0, "num.partitions=2 colour", `no setting "colour"`},
		{9, 0, "retention.ms=1", "the setting log.retention.ms"},
		{9, 0, "num.partitions=2 num.partitions", "twice"},
		{9, 0, "log.retention.ms=0", "1 or more"},
		{9, 0, "log.retention.hours=2147483648", "1 to 2147483647 hours"},
		{9, 1, "num.partitions=2", "the same on all nodes"},
		{9, 2, "num.partitions", "no node 2"},
	} {
		l := newSettingsLab(t, c.level)
		r := l.edits(c.edits)
		r.Node = c.node
		for _, err := range []*api.Error{l.Validate(api.NewRequest(r)).Error, l.do(r)} {
			if !strings.Contains(err.GetMessage(), c.want) || l.SettingsVersion() > 0 {
				t.Errorf("%q: %v, want %q and no change", c.edits, err, c.want)
			}
		}
	}
}

func TestEncodingsOfSettings(t *testing.T) {
	l := newSettingsLab(t, api.SettingsLevel)
	kind, fields := appendFields(nil, l.level, api.NewRequest(l.edits("a=b c")))
	l.do(l.edits("num.partitions=2"))
	const want = `185 "\x00\x01\x01a\x01b\x01\x01c" "\x01\x01\x0enum.partitions\x03\x00"`
	if got := fmt.Sprintf("%d %q %q", kind, fields, l.appendSettings(nil)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEveryConfigHasADefault(t *testing.T) {
	onlyOfTopics := regexp.MustCompile(`^(replication\.factor|remote\.(log|storage)\..*|errors\..*|.*\.throttled\.replicas)$`) // as in Kafka
	for _, k := range kinds {
		if !onlyOfTopics.MatchString(k.name) && !slices.ContainsFunc(AllSettings(nil), func(s SettingInfo) bool { return s.Config == k.name }) {
			t.Errorf("settingKinds has no default of %s", k.name)
		}
	}
}

// The tables of docs/reference/settings.md are those of settingKinds and groupKinds.
func TestSettingsPage(t *testing.T) {
	const path = "../../docs/reference/settings.md"
	tables := []string{"---|\n", "---|\n", "---|\n"}
	for _, c := range AllGroupConfigs() {
		tables[2] += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", c.Name, cmp.Or(c.Default, "none"), c.Bounds, c.Values, c.Note)
	}
	ranges := map[string]string{}
	for _, k := range kinds {
		ranges[k.name] = k.describe()
	}
	for _, s := range AllSettings(nil) {
		if s.OfGroups {
			continue
		}
		if s.PerNode {
			s.Note += "; a node may have its own"
		}
		if s.Config == "" {
			tables[0] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", s.Name, cmp.Or(s.Default, "none"), s.Values, s.Note)
		} else if s.Values == ranges[s.Config] {
			tables[1] += fmt.Sprintf("| `%s` | `%s` |\n", s.Name, s.Config)
		} else {
			tables[1] += fmt.Sprintf("| `%s` | `%s`: %s |\n", s.Name, s.Config, s.Values)
		}
	}
	page, err := os.ReadFile(path)
	prose := regexp.MustCompile(`---\|\n(\|.*\n)*`).Split(string(page), -1)
	if err != nil || len(prose) != 4 {
		t.Fatalf("%s must have three tables: %v", path, err)
	}
	want := prose[0] + tables[0] + prose[1] + tables[1] + prose[2] + tables[2] + prose[3]
	if flag.Lookup("rewrite").Value.String() == "true" {
		page, err = []byte(want), os.WriteFile(path, []byte(want), 0o644)
	}
	if err != nil || string(page) != want {
		t.Errorf("the tables are out of date (%v); run go test ./broker/meta -run SettingsPage -rewrite", err)
	}
}

func TestTopicOfGroupsTakesNoConfig(t *testing.T) {
	l, configs := newSettingsLab(t, api.SettingsLevel), []*api.TopicConfig{config("retention.ms", "60000")}
	plain := l.do(&api.CreateTopicRequest{Name: "t", Partitions: 1, Configs: configs})
	groups := l.do(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1, Configs: configs})
	if plain != nil || groups.GetCode() != api.Code_INVALID_CONFIG {
		t.Errorf("a topic gets %v, and that of the groups %v", plain, groups)
	}
}
