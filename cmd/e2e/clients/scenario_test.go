package clients

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// scenario is one client at work on a cluster of its own.
type scenario struct {
	*processtest.Cluster
	driver
	producer *printer
	// input is the producer's standard input, and nil once it is closed.
	input *os.File
	// sent has the records that the producer was given. A record's value is its index.
	sent []record
}

// runScenario keeps a producer busy while a second member joins the group and a node is killed. Then
// the first member leaves. All that the client reports is compared with what our own client reads.
func runScenario(t *testing.T, d driver) {
	s := &scenario{Cluster: newCluster(t, processtest.Setup{}), driver: d}
	check(t, s.Client.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: partitions}))
	s.startProducer()

	first := startPrinter(t, "first-member", d.consume(s.Bootstrap()))
	s.awaitReading("one member reads", first)
	s.await("commits of all partitions", func() error { return s.committed(func(_ int32, offset int64) bool { return offset > 0 }) })
	second := startPrinter(t, "second-member", d.consume(s.Bootstrap()))
	s.await("two members share the partitions", func() error { return sharing(first, second) })

	s.killLeader()
	time.Sleep(d.redialing)
	s.awaitReading("the group reads without the killed node", first, second)
	s.stopProducer()
	stored := s.readTopic()
	s.checkProduced(stored)
	allRead := func() error { return stored.within(slices.Concat(first.records(), second.records())) }
	s.await("the group has read every record", allRead)

	// No record is on its way now. kcat would commit one that arrives after the signal, and not print it.
	first.Terminate()
	s.produceWithOwnClient()
	stored = s.readTopic()
	s.await("the second member takes over", allRead)
	second.Terminate()
	check(t, stored.contains(first), stored.contains(second))
	check(t, s.committed(func(p int32, offset int64) bool { return offset == int64(len(stored[p])) }))
	if slices.ContainsFunc(second.records(), func(r record) bool { return r.offset == 0 }) {
		t.Error("the second member began at offset 0, and not at the first member's commit")
	}
	s.checkSeek(stored, stored[0][len(stored[0])/2].timestamp)
}

func (s *scenario) startProducer() {
	read, write, err := os.Pipe()
	check(s.T, err)
	defer read.Close()
	s.T.Cleanup(func() { write.Close() })
	command := s.produce(s.Bootstrap())
	command.Stdin = read
	s.producer, s.input = startPrinter(s.T, "producer", command), write
}

func (s *scenario) stopProducer() {
	check(s.T, s.input.Close())
	s.input = nil
	if code := s.producer.Wait(); code != 0 {
		s.T.Fatalf("the producer ended with exit code %d", code)
	}
}

// send gives the producer more records.
func (s *scenario) send(count int) {
	var lines []byte
	for range count {
		r := newRecord(len(s.sent))
		if s.consoleLine != "" {
			lines = fmt.Appendf(lines, s.consoleLine, r.key, r.value)
		} else {
			lines = fmt.Appendln(lines, r.timestamp, r.key, r.value)
		}
		s.sent = append(s.sent, r)
	}
	check(s.T, s.input.SetWriteDeadline(time.Now().Add(processtest.Patience)))
	if _, err := s.input.Write(lines); err != nil {
		s.T.Fatalf("the producer takes no more input: %v", err)
	}
}

// newRecord returns the record with the given number. Timestamps are out of order, so that a batch's
// highest is often not its last. Values have leading zeros, so that compression pays.
func newRecord(number int) record {
	return record{
		timestamp: time.Now().UnixMilli() - int64(number%7*100),
		headers:   headerKey + "=" + headerValue,
		key:       fmt.Sprint("key-", number%20),
		value:     fmt.Sprintf("%050d", number),
	}
}

// number is the argument of newRecord, or -1 if the record did not come from there.
func (r record) number() int {
	n, err := strconv.Atoi(r.value)
	if err != nil {
		return -1
	}
	return n
}

// await waits for a condition. Meanwhile the producer gets about 100 records a second.
func (s *scenario) await(what string, done func() error) {
	s.T.Helper()
	begun := time.Now()
	s.Await(what, func() error {
		if s.input != nil {
			s.send(10)
			time.Sleep(80 * time.Millisecond)
		}
		return done()
	})
	s.T.Logf("%4.1f s: %s", time.Since(begun).Seconds(), what)
}

// awaitReading waits until the members have read, from every partition, a record that is not sent yet.
func (s *scenario) awaitReading(what string, members ...*printer) {
	s.T.Helper()
	next := len(s.sent) + 1
	s.await(what, func() error {
		if numbers := newest(members...); slices.Min(numbers) < next {
			return fmt.Errorf("the newest records of the partitions are %v, want at least %d", numbers, next)
		}
		return nil
	})
}

// newest returns, for each partition, the highest number of a record that the members have read.
func newest(members ...*printer) []int {
	numbers := make([]int, partitions)
	for _, m := range members {
		for _, r := range m.records() {
			numbers[r.partition] = max(numbers[r.partition], r.number())
		}
	}
	return numbers
}

// sharing returns an error unless each partition has one reader, and each member reads a partition.
// A member counts as the one reader if it is far ahead of the other.
func sharing(a, b *printer) error {
	const farAhead = 50
	ofA, ofB := newest(a), newest(b)
	readByA, readByB := 0, 0
	for p := range partitions {
		if ofA[p] > ofB[p]+farAhead {
			readByA++
		} else if ofB[p] > ofA[p]+farAhead {
			readByB++
		}
	}
	if readByA == 0 || readByB == 0 || readByA+readByB < partitions {
		return fmt.Errorf("their newest records are %v and %v", ofA, ofB)
	}
	return nil
}

// committed returns an error unless the group has committed a wanted offset for each partition.
func (s *scenario) committed(wanted func(partition int32, offset int64) bool) error {
	offsets, err := s.Client.FetchOffsets(s.T.Context(), group)
	unwanted := func(o *api.GroupOffset) bool { return !wanted(o.Partition.Partition, o.Offset) }
	if err == nil && (len(offsets) != partitions || slices.ContainsFunc(offsets, unwanted)) {
		return fmt.Errorf("the group has committed %v", offsets)
	}
	return err
}

// killLeader kills the node that coordinates the group, while it leads a partition and records are
// on their way. The node stays down.
func (s *scenario) killLeader() {
	victim := coordinator(s.Cluster, group)
	s.await("the coordinator leads a partition", func() error {
		for _, p := range s.Metadata(topic).Topics[0].Partitions {
			if p.Leader == victim.ID {
				return nil
			}
		}
		return errors.Join(errors.New("it leads none"), s.Client.ElectLeader(s.T.Context(), topic, 0, victim.ID))
	})
	for range 50 {
		time.Sleep(time.Millisecond)
		s.send(10)
	}
	victim.Process.Kill()
}

// produceWithOwnClient appends a record to each partition, for the group to read.
func (s *scenario) produceWithOwnClient() {
	r := client.Record{Key: []byte("own"), Value: []byte("last"), Headers: []client.Header{{Key: "protocol", Value: []byte("grpc")}}}
	for p := range int32(partitions) {
		_, err := s.Client.Produce(s.T.Context(), topic, p, r)
		check(s.T, err)
	}
}
