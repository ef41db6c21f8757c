//go:build unix

package restore

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// moment has the committed records of each topic, and how far its group has processed each partition.
type moment struct {
	records map[string][]entry
	done    map[place]api.Offset
}

type place struct {
	topic     string
	partition api.Partition
}

type entry struct {
	place
	offset     api.Offset
	key, value string
}

func savedMoment(t failer, b *backupdir.Backup, run *backupdir.Manifest) moment {
	m := moment{map[string][]entry{}, map[place]api.Offset{}}
	for _, topic := range run.Topics {
		for n, p := range topic.Partitions {
			add := func(at api.Offset, r batch.Record) {
				m.records[topic.Name] = append(m.records[topic.Name], entry{place{topic.Name, api.Partition(n)}, at, string(r.Key), string(r.Value)})
			}
			check(t, b.Read(p, 0, func(data []byte) error { return batch.Visit(data, batch.NewCodecs(batch.NewSnappy()), add) }))
		}
	}
	for _, g := range run.Groups {
		for _, o := range g.Offsets {
			m.done[place{o.Topic, api.Partition(o.Partition)}] = o.Offset
		}
	}
	return m
}

// finalMoment reads a cluster whose pipeline must have processed all its inputs.
func finalMoment(c *simtest.Cluster) moment {
	m := moment{map[string][]entry{}, map[place]api.Offset{}}
	for _, topic := range disasterConfig.Topics {
		for _, r := range c.Records(topic.Name) {
			e := entry{place{topic.Name, api.Partition(r.Partition)}, r.Offset, string(r.Key), string(r.Value)}
			m.records[topic.Name], m.done[e.place] = append(m.records[topic.Name], e), r.Offset+1
		}
	}
	return m
}

// judge returns all reasons why the pipeline cannot have been in this state.
func (m moment) judge() error {
	var found []error
	keyed := func(e entry) bool { return e.key != "" }
	whole := func(a, b string, of func(entry) bool) {
		if x, y := m.values(a, of), m.values(b, of); !slices.Equal(x, y) {
			found = append(found, fmt.Errorf("a transaction is torn: %s has %d of the records, and %s has %d", a, len(x), b, len(y)))
		}
	}
	whole("audit", "out", func(e entry) bool { return !keyed(e) })
	for _, s := range steps {
		whole(s.outputs[0], s.outputs[1], keyed)
		if in, out := m.values(s.input, m.processed), m.values(s.outputs[0], keyed); !slices.Equal(in, out) {
			found = append(found, fmt.Errorf("group %s is past %d inputs, which differ from its %d outputs", s.group, len(in), len(out)))
		}
	}
	if got, want := m.table("table"), m.table("journal"); !maps.Equal(got, want) {
		found = append(found, fmt.Errorf("the table is torn: it has %v, and its journal %v", got, want))
	}
	for _, a := range checker.Check(m.history(), nil, checker.Options{}).Anomalies {
		found = append(found, fmt.Errorf("%s: %s", a.Name, a.Message))
	}
	return errors.Join(found...)
}

// continues checks that m has each record of an earlier moment at its offset, except for compacted ones.
func (m moment) continues(saved moment) error {
	for _, topic := range disasterConfig.Topics {
		for _, e := range saved.records[topic.Name] {
			if topic.Name != "table" && !slices.Contains(m.records[topic.Name], e) {
				return fmt.Errorf("the restored cluster lacks %v", e)
			}
		}
	}
	return nil
}

// write is a record as its producer knows it.
type write struct{ topic, value string }

// honors checks m against what clients were told. Its records alone cannot show that a moment is too old.
func (m moment) honors(acknowledged, aborted []write) error {
	has := func(w write) bool {
		return slices.ContainsFunc(m.records[w.topic], func(e entry) bool { return e.value == w.value })
	}
	for _, w := range acknowledged {
		if !has(w) {
			return fmt.Errorf("%v was acknowledged, but is missing", w)
		}
	}
	if i := slices.IndexFunc(aborted, has); i >= 0 {
		return fmt.Errorf("%v was aborted, but is visible", aborted[i])
	}
	return nil
}

func (m moment) processed(e entry) bool { return e.offset < m.done[e.place] }

func (m moment) values(topic string, of func(entry) bool) (list []string) {
	for _, e := range m.records[topic] {
		if of(e) {
			list = append(list, e.value)
		}
	}
	slices.Sort(list)
	return list
}

func (m moment) table(topic string) map[string]string {
	last := map[string]string{}
	for _, e := range m.records[topic] {
		last[e.key] = e.value
	}
	return last
}

// history writes the records that lead to a moment as operations, with one transaction for each step. The
// clients' own history would not do, because a restore undoes all that was acknowledged after the cut.
func (m moment) history() *histories.History {
	h := &histories.History{}
	r := histories.NewRecorder(h.Append)
	process := r.NewProcess()
	do := func(call histories.Call, at api.Offset) {
		r.Invoke(histories.Time(r.Len()), process, call)
		r.Ok(histories.Time(r.Len()), process, histories.Answer{Offset: at, HighWatermark: histories.NoOffset, LogStart: histories.NoOffset})
	}
	ids, ends, done := map[[2]string]histories.Value{}, map[place]api.Offset{}, map[place]api.Offset{}
	produce := func(topic, input string, txn histories.Txn) {
		for _, e := range m.records[topic] {
			id := histories.Value(r.Len() + 1)
			call := histories.Call{Op: histories.Produce, Topic: topic, Partition: e.partition, Values: []histories.Value{id}, Txn: txn}
			if from, ok := ids[[2]string{input, e.value}]; ok {
				call.From = []histories.Value{from}
			}
			do(call, ends[e.place])
			ids[[2]string{topic, e.value}] = id
			if ends[e.place]++; m.processed(e) {
				done[e.place]++
			}
		}
	}
	produce("in", "", 0)
	for _, s := range steps {
		commit := histories.Call{Op: histories.Commit, Group: s.group, Txn: r.NewTxn()}
		for _, topic := range s.outputs {
			produce(topic, s.input, commit.Txn)
		}
		for p := range api.Partition(2) {
			commit.Offsets = append(commit.Offsets, histories.GroupOffset{Topic: s.input, Partition: p, Offset: done[place{s.input, p}]})
		}
		do(commit, 0)
		do(histories.Call{Op: histories.EndTxn, Txn: commit.Txn, Commit: true}, 0)
	}
	return h
}
