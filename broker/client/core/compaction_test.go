package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Readers of "abcd" fix their start and end. Before their first fetch, a pass removes any subset of it.
// Then they must read on, to the new records of those keys.
func TestReadersBeginAndEndInCleanedGaps(t *testing.T) {
	for subset := range 1 << 4 {
		l := newLab(t)
		l.must(func(done func(core.Result)) {
			set := []*api.TopicConfig{{Name: "cleanup.policy", Value: "compact"}, {Name: "max.compaction.lag.ms", Value: "1"}}
			l.AlterTopic("out", &api.AlterTopicRequest{Set: set}, 0, done)
		})
		l.writeKeys("abcd")
		l.loses = func(m *api.Message) bool { return m.GetRequest().GetFetch() != nil }
		sinceC := core.Start{From: core.StartTime, Value: 'c'}
		all, fromC := l.readOutput(core.Start{}), []*core.Reader{
			l.readOutput(sinceC), l.readOutput(core.Start{From: core.StartOffset, Value: 2}), l.readOutput(core.Start{From: core.StartLast, Value: 2}),
		}
		l.cluster.Run(env.Second)
		var kept, replaced [2]string // of "ab" and of "cd"
		for i, key := range "abcd" {
			if subset>>i&1 == 0 {
				kept[i/2] += string(key)
			} else {
				replaced[i/2] += string(key)
			}
		}
		l.writeKeys("e" + replaced[0] + replaced[1])
		l.cluster.Run(5 * env.Second)
		l.loses = nil
		newer := "e" + replaced[0] + replaced[1]
		// The header of "a.cd" does not say where its gap is, so the readers from "c" go on as well.
		l.wantRead(all, kept[0]+kept[1]+map[bool]string{true: newer}[subset != 0])
		for _, reader := range fromC {
			l.wantRead(reader, kept[1]+map[bool]string{true: newer}[replaced[1] != "" || kept[0] == "a"])
		}
		l.wantRead(l.readOutput(sinceC), kept[1]+"e"+replaced[0]+replaced[1])
	}
}

// writeKeys produces a record to "out" for each letter, which is its key, value and timestamp.
func (l *lab) writeKeys(letters string) {
	var records []batch.Record
	for _, letter := range []byte(letters) {
		records = append(records, batch.Record{Key: []byte{letter}, Value: []byte{letter}, Timestamp: api.Milliseconds(letter)})
	}
	l.must(func(done func(core.Result)) { l.Produce("out", 0, records, core.ProduceOptions{}, done) })
}
