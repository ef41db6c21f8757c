package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

const (
	cleanupPolicy  = "cleanup.policy"
	retentionTime  = "retention.ms"
	retentionBytes = "retention.bytes"
	// clockMargin is how far we assume a broker's clock to be from ours at most.
	clockMargin = 5 * time.Minute
)

// keepRecords overrides the defaults of a cluster that would delete records during a run.
var keepRecords = map[string]string{cleanupPolicy: "delete", retentionBytes: "-1", retentionTime: "604800000"}

// retentionChoices lists the subsets of keepRecords, the best first.
var retentionChoices = [][]string{
	{cleanupPolicy, retentionTime, retentionBytes},
	{cleanupPolicy, retentionTime}, {retentionTime, retentionBytes}, {cleanupPolicy, retentionBytes},
	{retentionTime}, {cleanupPolicy}, {retentionBytes}, {},
}

// notAmong names the configs of keepRecords that a choice lacks.
func notAmong(kept []string) string {
	lacking := slices.DeleteFunc(slices.Clone(retentionChoices[0]), func(name string) bool {
		return slices.Contains(kept, name)
	})
	return strings.Join(lacking, ", ")
}

// readSettings adds what the cluster shows to the configs with which the topics were created, and adapts the
// records to them.
func (r *Run) readSettings(ctx context.Context) error {
	var compacted []*topic
	for _, t := range r.topics {
		if t.isCompacted() {
			compacted = append(compacted, t)
		}
	}
	r.serves(ctx, "the topics' settings", r.describeTopics)
	r.settings = r.log.settings
	for _, t := range r.topics {
		if t.isCompacted() && !slices.Contains(compacted, t) {
			return fmt.Errorf("the topic %s has %s=%s, which would remove records of the test; "+
				"name topics with the policy delete in --topics", t.name, cleanupPolicy, t.settings[cleanupPolicy])
		}
		switch t.settings["message.timestamp.type"] {
		case "CreateTime":
			t.stamps = createTime
		case "LogAppendTime":
			t.stamps = appendTime
		}
		t.skewed = t.allowsSkew()
	}
	r.written.reappends = r.electsUncleanly()
	return nil
}

func (r *Run) describeTopics(ctx context.Context) error {
	if err := r.lacks(kmsg.DescribeConfigs); err != nil {
		return err
	}
	for _, t := range r.topics {
		all, err := r.admin.DescribeTopicConfigs(ctx, t.name)
		shown := make(map[string]string)
		for _, of := range all {
			for _, c := range of.Configs {
				if c.Value != nil {
					shown[c.Key] = *c.Value
				}
			}
			err = cmp.Or(err, of.Err)
		}
		if err != nil {
			return err
		}
		maps.Copy(t.settings, shown)
	}
	return nil
}

func (r *Run) electsUncleanly() bool {
	return slices.ContainsFunc(r.topics, func(t *topic) bool { return t.settings[unclean] == "true" })
}

func (t *topic) isCompacted() bool { return strings.Contains(t.settings[cleanupPolicy], "compact") }

// allowsSkew reports whether a broker neither refuses nor soon deletes a record whose timestamp is a little off.
func (t *topic) allowsSkew() bool {
	limits := []string{
		retentionTime,
		"message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "message.timestamp.difference.max.ms",
	}
	return !slices.ContainsFunc(limits, func(name string) bool {
		_, known := t.settings[name]
		return known && t.mayBeBelow(name, (maxSkew+clockMargin).Milliseconds())
	})
}

// mayBeBelow reports whether a limit is below an amount, or unknown. A negative limit is none.
func (t *topic) mayBeBelow(limit string, amount int64) bool {
	n, err := strconv.ParseInt(t.settings[limit], 10, 64)
	return err != nil || 0 <= n && n < amount
}

// noteTopics tells the checker of which topics retention may have deleted records of the run, and which have
// offsets that the history does not explain.
func (r *Run) noteTopics() {
	const mostOverhead = 2000 // of a record: its key, its headers, its batch and a marker
	age := time.Since(r.begun) + maxSkew + clockMargin
	size := r.values.Load() * int64(r.config.RecordBytes+mostOverhead)
	for _, t := range r.topics {
		expires := t.mayBeBelow(retentionTime, age.Milliseconds()) || t.mayBeBelow(retentionBytes, size)
		if expires && t.settings[cleanupPolicy] != "compact" {
			r.Note(histories.Note{Op: histories.Retention, Topic: t.name})
		}
		if t.hasOldRecords() {
			r.Note(histories.Note{Op: histories.Allowed, Name: string(checker.OffsetGap), Topic: t.name})
		}
	}
}

// judgeRetention weakens the verdict if records were deleted, because the final read cannot tell whether they
// were lost before that.
func (r *Run) judgeRetention(result *Result) {
	for _, t := range r.topics {
		if slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.trimmed.Load() }) {
			result.Weaken(fmt.Sprintf("the cluster deleted records of %s before the final read (%s=%s, %s=%s); "+
				"use a longer retention or a shorter run", t.name,
				retentionTime, cmp.Or(t.settings[retentionTime], "unknown"),
				retentionBytes, cmp.Or(t.settings[retentionBytes], "unknown")))
		}
	}
}
