package clients

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// storedTopic has the records that our own client reads, by partition and offset.
type storedTopic [partitions][]record

func (s *scenario) readTopic() (stored storedTopic) {
	for p := range partitions {
		for _, m := range processtest.Messages(s.T, s.Client, topic, p) {
			r := record{int64(m.Timestamp), int32(p), int64(m.Offset), "", string(m.Key), string(m.Value)}
			for _, h := range m.Headers {
				r.headers += h.Key + "=" + string(h.Value)
			}
			stored[p] = append(stored[p], r)
		}
	}
	return stored
}

// contains returns an error unless each record that a process has printed is stored at its offset.
func (stored storedTopic) contains(p *printer) error {
	for _, r := range p.records() {
		log := stored[r.partition]
		if r.offset < 0 || r.offset >= int64(len(log)) {
			return fmt.Errorf("%s reports %+v, but the partition ends at %d", p.name, r, len(log))
		}
		if log[r.offset] != r {
			return fmt.Errorf("%s reports %+v, but our client reads %+v", p.name, r, log[r.offset])
		}
	}
	return nil
}

// within returns an error unless each stored record is among the given ones.
func (stored storedTopic) within(records []record) error {
	has := map[record]bool{}
	for _, r := range records {
		has[r] = true
	}
	for _, r := range slices.Concat(stored[:]...) {
		if !has[r] {
			return fmt.Errorf("%+v is missing", r)
		}
	}
	return nil
}

// checkProduced compares the topic with the producer's input and acknowledgements.
func (s *scenario) checkProduced(stored storedTopic) {
	all, acknowledged := slices.Concat(stored[:]...), len(s.producer.records())
	s.T.Logf("%d records sent, %d stored, %d acknowledgements printed", len(s.sent), len(all), acknowledged)
	check(s.T, stored.contains(s.producer))
	if s.consoleLine == "" && (acknowledged == 0 || s.idempotent && acknowledged != len(s.sent)) {
		s.T.Error("acknowledgements are missing")
	}
	copies := make([]int, len(s.sent))
	for i, r := range all {
		if !s.wasSent(r) {
			s.T.Fatalf("%+v was never sent", r)
		}
		if s.idempotent && r.offset > 0 && r.number() <= all[i-1].number() {
			s.T.Fatalf("%+v follows %+v", r, all[i-1])
		}
		copies[r.number()]++
	}
	if i := slices.IndexFunc(copies, func(n int) bool { return n != 1 }); s.idempotent && i >= 0 {
		s.T.Fatalf("record %d is stored %d times", i, copies[i])
	}
}

func (s *scenario) wasSent(r record) bool {
	if r.number() < 0 || r.number() >= len(s.sent) {
		return false
	}
	want := s.sent[r.number()]
	want.partition, want.offset = r.partition, r.offset
	if s.consoleLine != "" && want.timestamp <= r.timestamp && r.timestamp <= time.Now().UnixMilli() {
		want.timestamp = r.timestamp
	}
	return r == want
}

var digits = regexp.MustCompile(`-?\d+`)

// checkSeek asks the client for the offsets at a timestamp.
func (s *scenario) checkSeek(stored storedTopic, timestamp int64) {
	var got, want []string
	for p, log := range stored {
		offset := int64(-1)
		if i := slices.IndexFunc(log, func(r record) bool { return r.timestamp >= timestamp }); i >= 0 {
			offset = log[i].offset
		}
		want = append(want, fmt.Sprint(p, offset))
	}
	for line := range strings.Lines(processtest.Must(s.T, s.seek(s.Bootstrap(), fmt.Sprint(timestamp)), "")) {
		got = append(got, strings.Join(digits.FindAllString(line, -1), " "))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.T.Errorf("the partitions and offsets at %d are %q, want %q", timestamp, got, want)
	}
}
