package core_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// put appends records to a partition of topic t. The timestamp at offset n is n+1 seconds.
func (s *scene) put(p api.Partition, values ...string) {
	s.Helper()
	for _, v := range values {
		at := api.Milliseconds(1000 * (1 + s.world.end("t", p)))
		s.expect(s.await(func(done func(core.Result)) {
			s.client.Produce("t", p, []batch.Record{{Value: []byte(v), Timestamp: at}}, core.ProduceOptions{}, done)
		}), api.Code_OK, true)
	}
}

// read polls until a poll brings no records. It returns the values, sorted by partition, followed
// by the error code if the last poll failed, or by "END" if the reader has finished.
func (s *scene) read(r *core.Reader) string {
	s.Helper()
	byPartition := map[api.Partition][]string{}
	for {
		var got []core.ReadResult
		r.Poll(0, 10*env.Second, func(result core.ReadResult) { got = append(got, result) })
		s.run(10*env.Second + env.Millisecond)
		if len(got) != 1 {
			s.Fatalf("%d answers to a poll", len(got))
		}
		for _, record := range got[0].Records {
			byPartition[record.Partition] = append(byPartition[record.Partition], string(record.Value))
		}
		if len(got[0].Records) > 0 {
			continue
		}
		var all []string
		for p := range api.Partition(10) {
			all = append(all, byPartition[p]...)
		}
		switch {
		case got[0].Err != nil:
			all = append(all, got[0].Err.Code.String())
		case got[0].End:
			all = append(all, "END")
		}
		return strings.Join(all, " ")
	}
}

func (s *scene) expectRead(r *core.Reader, want string) {
	s.Helper()
	if got := s.read(r); got != want {
		s.Errorf("read %q, want %q", got, want)
	}
}

func TestReaderStarts(t *testing.T) {
	for _, c := range []struct {
		start core.Start
		want  string
	}{
		{core.Start{}, "a1 a2 a3 b0 b1"},
		{core.Start{From: core.StartTime, Value: 2500}, "a2 a3"},
		{core.Start{From: core.StartLast, Value: 1}, "a3 b1"},
		{core.Start{From: core.StartLast, Value: 9}, "a1 a2 a3 b0 b1"},
		{core.Start{From: core.StartLatest}, ""},
	} {
		t.Run(fmt.Sprintf("%+v", c.start), func(t *testing.T) {
			s := newScene(t, core.Config{})
			s.put(0, "a0", "a1", "a2", "a3")
			s.put(1, "b0", "b1")
			s.world.must(&api.DeleteRecordsRequest{Topic: named("t"), Before: 1})
			follows := s.client.Read(core.ReadRequest{Topic: "t", Start: c.start})
			ends := s.client.Read(core.ReadRequest{Topic: "t", Start: c.start, UntilEnd: true})
			s.run(env.Second)
			s.put(2, "late")
			s.expectRead(follows, strings.TrimSpace(c.want+" late"))
			s.expectRead(ends, strings.TrimSpace(c.want+" END"))
			s.expectRead(ends, "END")
		})
	}
}

// If one of the chosen partitions does not exist, the reader reports that, and reads the others.
func TestReaderOfPartitions(t *testing.T) {
	s := newScene(t, core.Config{})
	s.put(0, "a")
	s.put(1, "b")
	r := s.client.Read(core.ReadRequest{Topic: "t", Partitions: []api.Partition{1}})
	s.expectRead(r, "b")
	// Partition 3 does not exist. UntilEnd stops this reader before it looks the topic up again
	// after 30 s, which would report the error a second time.
	r = s.client.Read(core.ReadRequest{Topic: "t", Partitions: []api.Partition{1, 3}, UntilEnd: true})
	s.expectRead(r, "UNKNOWN_TOPIC_OR_PARTITION")
	s.expectRead(r, "b END")
}

// A reader that began at the end of the topic still reads an added partition from its start, and so
// misses no record.
func TestReaderFindsAddedPartitions(t *testing.T) {
	s := newScene(t, core.Config{})
	r := s.client.Read(core.ReadRequest{Topic: "t", Start: core.Start{From: core.StartLatest}})
	s.expectRead(r, "")
	s.world.must(&api.AddPartitionsRequest{Topic: named("t"), Partitions: 4})
	s.put(3, "new")
	s.run(40 * env.Second)
	s.expectRead(r, "new")
}

// A reader reports once that its topic was deleted and created again. It reads the new topic from
// its start.
func TestReaderOfReplacedTopic(t *testing.T) {
	s := newScene(t, core.Config{})
	s.put(0, "a", "b", "c")
	r := s.client.Read(core.ReadRequest{Topic: "t", Start: core.Start{From: core.StartLast, Value: 1}})
	s.expectRead(r, "c")
	s.world.deleteTopic("t")
	s.run(20 * env.Second)
	s.expectRead(r, "UNKNOWN_TOPIC_OR_PARTITION")
	s.world.createTopic("t", 3)
	s.run(5 * env.Second)
	s.put(0, "x", "y")
	var results []core.ReadResult
	for range 4 {
		r.Poll(0, env.Second, func(result core.ReadResult) { results = append(results, result) })
		s.run(2 * env.Second)
	}
	replaced := slices.IndexFunc(results, func(r core.ReadResult) bool { return r.Successor == s.world.topicID("t") })
	if replaced < 0 || len(results) < replaced+2 || values(results[replaced+1].Records) != "x y" {
		t.Errorf("after the topic was made again: %+v", results)
	}
}

// If records are deleted before they are read, the reader reports an error and then continues.
func TestReaderIsOvertaken(t *testing.T) {
	s := newScene(t, core.Config{})
	s.put(0, "a", "b", "c")
	s.world.must(&api.DeleteRecordsRequest{Topic: named("t"), Before: 2})
	r := s.client.Read(core.ReadRequest{Topic: "t", Start: core.Start{From: core.StartOffset, Value: 1}, Partitions: []api.Partition{0}})
	s.expectRead(r, "OFFSET_OUT_OF_RANGE")
	s.expectRead(r, "c")
	r = s.client.Read(core.ReadRequest{Topic: "t", Start: core.Start{From: core.StartOffset, Value: 7}, Partitions: []api.Partition{0}})
	s.expectRead(r, "OFFSET_OUT_OF_RANGE")
	s.put(0, "d")
	s.expectRead(r, "d")
}

// While all nodes are down, at least one poll must report an error. When they are back, the reader
// must deliver new records.
func TestReaderInOutage(t *testing.T) {
	s := newScene(t, core.Config{OperationTimeout: 3 * env.Second})
	s.put(0, "a")
	r := s.client.Read(core.ReadRequest{Topic: "t"})
	s.expectRead(r, "a")
	s.world.setAllUp(false)
	s.run(20 * env.Second)
	errors := 0
	for range 3 {
		if got := s.read(r); got != "" {
			errors++
		}
	}
	if errors == 0 {
		t.Error("no word of the outage")
	}
	s.world.setAllUp(true)
	s.run(5 * env.Second)
	s.put(0, "b")
	for range 5 {
		if got := s.read(r); got == "b" {
			return
		}
	}
	t.Error("the reader did not continue")
}

// Whatever the network does, a reader hands out each record once, in the order of its partition.
func TestReaderUnderFaults(t *testing.T) {
	for seed := range uint64(20) {
		s := newStory(t, seed)
		s.world.setFaults(faults{loseRequest: 50, loseAnswer: 50, lateAnswer: 50, twice: 50, cut: 20, refuse: 50}, 20*env.Millisecond)
		s.narrow = false
		random := prng.New(seed).Split("reader")
		read := map[api.Partition][]uint64{}
		r := s.client.Read(core.ReadRequest{Topic: "t0", BufferedBytes: int(random.Between(1, 5000))})
		var poll func()
		poll = func() {
			r.Poll(int(random.Between(1, 20)), env.Second, func(result core.ReadResult) {
				for _, record := range result.Records {
					read[record.Partition] = append(read[record.Partition], binary.LittleEndian.Uint64(record.Value))
				}
				poll()
			})
		}
		poll()
		for range 200 {
			s.produce()
			s.client.Flush()
			s.world.run(env.Time(random.Below(100)) * env.Millisecond)
		}
		s.world.setFaults(faults{}, 0)
		s.world.run(60 * env.Second)
		for i := range api.Partition(partitions) {
			var log []uint64
			for _, record := range s.world.records("t0", i) {
				log = append(log, binary.LittleEndian.Uint64(record.Value))
			}
			if len(log) == 0 || !slices.Equal(log, read[i]) {
				t.Fatalf("seed %d, partition %d: read %d records, the log has %d, or others", seed, i, len(read[i]), len(log))
			}
		}
	}
}

// Compaction removes records after a reader has fixed its end, and the last one is among them.
func TestReaderEndsInAGap(t *testing.T) {
	s := newScene(t, core.Config{})
	s.put(0, "a", "b", "c", "d", "e")
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetFetch() == nil && q.GetListOffsets() == nil {
			return nil, false
		}
		r := s.world.answer(id, q)
		if listed := r.GetListOffsets(); listed != nil {
			listed.Offset = min(listed.Offset, 3)
		}
		var kept []byte
		for rest := r.GetFetch().GetBatches(); len(rest) > 0; r.GetFetch().Batches = kept {
			var first []byte
			if first, rest, _ = batch.Next(rest); batch.End(first) == 2 || batch.End(first) == 5 {
				kept = append(kept, first...)
			}
		}
		return r, true
	})
	s.expectRead(s.client.Read(core.ReadRequest{Topic: "t", UntilEnd: true}), "b END")
}
