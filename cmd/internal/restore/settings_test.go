package restore

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

func TestRestoredTopicsKeepTheirRetention(t *testing.T) {
	b := save(t, t.TempDir(), backupdir.Manifest{
		Settings: map[string]string{"log.retention.hours": "1"},
		Topics: []backupdir.Topic{
			{Name: "a", Copy: "1", Replicas: 1, Configs: map[string]string{"retention.ms": "3600000"}, Inherited: []string{"retention.ms"}},
		},
	}, sourceLog{})
	for want, prepare := range map[string]func(target) error{
		"[inherited retention.ms=3600000]": func(target) error { return nil },
		"[retention.ms=3600000]":           func(x target) error { return x.CreateTopic(t.Context(), "other", client.TopicOptions{Partitions: 1}) },
		"[cleanup.policy=delete retention.bytes=-1 retention.ms=3600000]": func(x target) error {
			return x.AlterSettings(t.Context(), client.SettingsChange{Set: map[string]string{
				"log.retention.ms": "1", "log.retention.bytes": "1", "log.cleanup.policy": "compact",
			}})
		},
	} {
		x := newTarget(t)
		check(t, prepare(x))
		x.restores(b, quiet(), "log.retention.hours")
		m, err := x.Metadata(t.Context(), "a")
		check(t, err)
		var got []string
		for _, c := range m.Topics[0].Configs {
			if c.FromCluster {
				got = append(got, "inherited")
			}
			if c.FromCluster || !c.IsDefault {
				got = append(got, c.Name+"="+c.Value)
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("the topic has %v, want %s", got, want)
		}
	}
}

func TestGroupsGetTheConfigsThatTheyLack(t *testing.T) {
	const limit, start = "share.delivery.count.limit", "share.auto.offset.reset"
	b := save(t, t.TempDir(), backupdir.Manifest{
		Settings:     map[string]string{"group.share.max.delivery.count.limit": "20"},
		GroupConfigs: map[string]map[string]string{"g": {limit: "20", start: "earliest"}},
		Topics:       []backupdir.Topic{{Name: "a", Copy: "1", Replicas: 1}},
	}, sourceLog{})
	x := newTarget(t)
	check(t, x.AlterGroupConfigs(t.Context(), "g", client.GroupChange{Set: map[string]string{start: "latest"}}))
	x.restores(b, quiet(), `group "g" keeps`)
	groups, _, err := x.GroupConfigs(t.Context(), "g")
	check(t, err)
	if got := groups[0].Configs; len(got) != 2 || got[0].Value != "20" || got[1].Value != "latest" {
		t.Errorf("the group has %v", got)
	}
}

func TestRefusedGroupConfigCostsNoOthers(t *testing.T) {
	b := save(t, t.TempDir(), backupdir.Manifest{GroupConfigs: map[string]map[string]string{
		"":  {"share.isolation.level": "read_committed"}, // its refusal has the code of one group too many
		"g": {"share.delivery.count.limit": "20", "share.isolation.level": "read_committed"},
	}})
	x := newTarget(t)
	sum := x.restores(b, quiet())
	groups, _, err := x.GroupConfigs(t.Context(), "g")
	check(t, err)
	if got := groups[0].Configs; len(got) != 1 || got[0].Value != "read_committed" || len(sum.Incomplete) != 2 {
		t.Errorf("the group has %v, and the restore lacks %v", got, sum.Incomplete)
	}
}

func TestRestoreIntoAClusterThatLacksNodes(t *testing.T) {
	x, m := newTarget(t), twoTopics()
	m.Settings = map[string]string{"log.retention.hours": "1"}
	b := save(t, t.TempDir(), m, sourceLog{}, sourceLog{})
	check(t, x.AlterSettings(t.Context(), client.SettingsChange{Set: map[string]string{"cluster.size": "3"}}))
	x.refuses(b, quiet(), `2 of the cluster's 3 nodes are missing, so topic "a" would get 1 of its 3 replicas`)

	o := quiet()
	o.Replicas = 1
	x.restores(b, o, "the cluster gets the backup's settings")

	// A topic that waits for replicas goes on waiting.
	check(t, x.DeleteTopic(t.Context(), "a"))
	check(t, x.CreateTopic(t.Context(), "a", client.TopicOptions{Partitions: 1}))
	x.restores(b, quiet())
	restored, err := x.Metadata(t.Context(), "a")
	check(t, err)
	if lacks := restored.Topics[0].Partitions[0].LostReplicas; lacks != 2 {
		t.Errorf("the topic waits for %d replicas, want 2", lacks)
	}

	folder := t.TempDir()
	backUp(t, x.Client, folder)
	withBackup(t, folder, func(b *backupdir.Backup) {
		if size := b.Settings["cluster.size"]; size != "" {
			t.Errorf("the backup would give another cluster the size %s", size)
		}
	})
}
