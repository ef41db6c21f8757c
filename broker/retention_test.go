package broker_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/disk"
)

// secret is a value that the tests look for on the disks. It is large enough to be written directly.
var secret = strings.Repeat("secret", 2000)

func configureRolls(cfg *broker.Config) { cfg.QuiesceFrom, cfg.DirectBytes = 1, len(secret) }

// newClusterWithSecret returns three nodes of a release that knows the given level. Their topic has
// one record, the secret, in a segment that is far from full.
func newClusterWithSecret(t *testing.T, level api.Level) *cluster {
	c := newCluster(t, 7)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			configureRolls(cfg)
			if cfg.Level, cfg.Init, cfg.SegmentBytes = level, i == 0, 1<<20; i > 0 {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, secret)) }, three...)
	return c
}

func (c *cluster) setConfig(name, value string) {
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: name, Value: value}}})
	}, three...)
}

func (c *cluster) deleteAll() { c.ok(func() *api.Request { return trim("t", -1) }, three...) }

// secretIsGone reports whether no segment on any node has the secret.
func (c *cluster) secretIsGone() bool {
	return !slices.ContainsFunc(three, func(name env.Endpoint) bool {
		return bytes.Contains(slices.Concat(slices.Collect(maps.Values(c.segments(name, 1)))...), []byte(secret))
	})
}

// Whatever has deleted a record, it leaves the disks of an idle partition. After that the replicas
// have the same files, and write nothing more.
func TestDeletedRecordsLeaveTheDisk(t *testing.T) {
	for name, remove := range map[string]func(*cluster){
		"delete-records": (*cluster).deleteAll,
		"retention.ms":   func(c *cluster) { c.setConfig("retention.ms", "8000") },
		"retention.bytes": func(c *cluster) {
			c.setConfig("segment.bytes", "4096")
			c.setConfig("retention.bytes", "0")
			c.Run(env.Second)
			c.fill(1, three...)
		},
		"another leader": func(c *cluster) {
			c.deleteAll()
			c.elect(c.partition(three...).GetLeader()%3+1, three...)
		},
		"power failure": func(c *cluster) {
			c.deleteAll()
			for _, name := range three {
				c.Hosts[name].Crash(disk.Crash{Lose: 100})
				c.Start(name, configureRolls)
			}
			c.Run(env.Second) // recovery removes the record for a moment
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWithSecret(t, api.HighestLevel)
			remove(c)
			c.waitFor("end of the record", c.secretIsGone)
			c.Run(env.Second)
			files := c.segments(three[0], 1)
			c.Run(60 * env.Second)
			for _, name := range three {
				if !maps.EqualFunc(c.segments(name, 1), files, bytes.Equal) {
					t.Errorf("%s has other files than %s had a minute ago", name, three[0])
				}
			}
			c.expectFine()
		})
	}
}

// The active segment of a slow topic always has records that are not expired. The expired ones
// leave the disk all the same, and segments are begun only now and then.
func TestSlowTopicRollsNowAndThen(t *testing.T) {
	c := newClusterWithSecret(t, api.HighestLevel)
	c.setConfig("retention.ms", "2000")
	seen := make(map[string][]byte)
	for range 100 {
		c.fill(1, three...)
		c.Run(200 * env.Millisecond)
		maps.Copy(seen, c.segments(three[0], 1))
	}
	if !c.secretIsGone() || len(seen) > 6 {
		t.Errorf("after 20 s the first record is gone: %v; there were %d segments", c.secretIsGone(), len(seen))
	}
	c.expectFine()
}

// A node crashes after it has applied a roll, and the new segment, which was not synced, is lost.
// The node begins that segment again.
func TestRollIsRepeatedAfterACrash(t *testing.T) {
	c := newClusterWithSecret(t, api.HighestLevel)
	c.fill(1, three...)
	c.ok(func() *api.Request { return trim("t", 1) }, three...)
	node := three[c.partition(three...).GetLeader()%3]
	c.waitFor("roll", func() bool { return len(c.segments(node, 1)) == 2 })
	c.Run(env.Second)
	c.Hosts[node].Crash(disk.Crash{})
	files := slices.DeleteFunc(slices.Clone(c.Hosts[node].Disk.Names()), func(name string) bool { return !strings.HasPrefix(name, "groups/1/") })
	if !c.Hosts[node].Disk.LoseFile(slices.Max(files)) {
		t.Fatalf("the newest of %v cannot be lost", files)
	}
	c.Start(node, configureRolls)
	c.fill(1, three...)
	c.waitFor("equal files", func() bool {
		return maps.EqualFunc(c.segments(three[0], 1), c.segments(three[1], 1), bytes.Equal) &&
			maps.EqualFunc(c.segments(three[0], 1), c.segments(three[2], 1), bytes.Equal)
	})
	c.expectFine()
}

// Older releases do not know the roll entry. Records that were deleted before an upgrade leave the
// disks after it.
func TestRollWaitsForItsLevel(t *testing.T) {
	c := newClusterWithSecret(t, partition.RollLevel-1)
	c.deleteAll()
	c.Run(20 * env.Second)
	if files := len(c.segments(three[0], 1)); c.secretIsGone() || files != 1 {
		t.Fatalf("below the level the record is gone: %v; there are %d segments", c.secretIsGone(), files)
	}
	for _, name := range three {
		c.Hosts[name].Kill()
		c.Start(name, configureRolls)
	}
	c.waitFor("end of the record", c.secretIsGone)
	c.expectFine()
}
