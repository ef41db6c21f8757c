package registry

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

func recordSchema(name string, doc string) Schema {
	const layout = `{"type":"record","name":%q,"doc":%q,"fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}`
	return Schema{Text: fmt.Sprintf(layout, name, doc)}
}

func register(s *State, subject string, schema Schema) error {
	_, records, err := s.Register(Registration{Subject: subject, Schema: schema})
	applyAll(s, records)
	return err
}

func wantCode(t *testing.T, what string, err error, want Code) {
	t.Helper()
	if CodeOf(err) != want {
		t.Errorf("%s: got the code %d (%v), want %d", what, CodeOf(err), err, want)
	}
}

func TestSizeLimits(t *testing.T) {
	s := NewState(format.Parser)
	small := Schema{Text: `"int"`}
	wantCode(t, "the longest subject", register(s, strings.Repeat("s", MaxSubjectBytes), small), 0)
	wantCode(t, "a longer subject", register(s, strings.Repeat("s", MaxSubjectBytes+1), small), InvalidSubject)
	wantCode(t, "a large schema", register(s, "a", recordSchema("R", strings.Repeat("x", MaxChangeBytes-1000))), 0)
	wantCode(t, "a larger schema", register(s, "a", recordSchema("R", strings.Repeat("x", MaxChangeBytes))), SchemaTooLarge)
}

// A full registry refuses to grow, but still answers and can be emptied.
func TestFullRegistry(t *testing.T) {
	for name, fill := range map[string]func(*Stats){
		"entries": func(stats *Stats) { stats.Versions = MaxEntries },
		"bytes":   func(stats *Stats) { stats.Bytes = MaxStateBytes },
	} {
		s := NewState(format.Parser)
		wantCode(t, name, register(s, "a", Schema{Text: `"int"`}), 0)
		fill(&s.stats)
		wantCode(t, name+": a known schema", register(s, "a", Schema{Text: `"int"`}), 0)
		wantCode(t, name+": a new schema", register(s, "a", Schema{Text: `"long"`}), NotPermitted)
		_, err := s.SetConfig("b", Config{Level: "NONE"})
		wantCode(t, name+": a new config", err, NotPermitted)
		_, err = s.SetMode("b", ReadOnly, false)
		wantCode(t, name+": a new mode", err, NotPermitted)
		_, _, err = s.DeleteSubject("a", false)
		wantCode(t, name+": a deletion", err, 0)
	}
}

// Each schema refers to the two before it, so a walk of every path would never end.
func TestReferenceDepth(t *testing.T) {
	s := NewState(format.Parser)
	for i := range MaxReferenceDepth + 2 {
		schema := recordSchema(fmt.Sprint("R", i), "")
		for j := max(i-2, 0); j < i; j++ {
			schema.References = append(schema.References, Reference{Name: fmt.Sprint("R", j), Subject: fmt.Sprint(j), Version: 1})
		}
		var want Code
		if i > MaxReferenceDepth {
			want = InvalidSchema
		}
		wantCode(t, fmt.Sprint("depth ", i), register(s, fmt.Sprint(i), schema), want)
	}
}

func TestParsingIsLazyAndBounded(t *testing.T) {
	const schemaBytes = maxCachedBytes / 8
	s := NewState(format.Parser)
	for i := range ID(24) {
		schema := recordSchema("R", fmt.Sprint(strings.Repeat("x", schemaBytes), i))
		applyAll(s, []Record{Entry{Subject: "a", Version: Version(i + 1), ID: i, Schema: schema}.record()})
	}
	if len(s.cache.schemas) > 0 {
		t.Error("Apply has parsed a schema")
	}
	_, err := s.Lookup("a", recordSchema("R", ""), false, false)
	wantCode(t, "a look-up", err, SchemaNotFound)
	if s.cache.bytes == 0 || s.cache.bytes > maxCachedBytes+3*schemaBytes {
		t.Errorf("the cache holds %d bytes", s.cache.bytes)
	}
}

// Similar schemas that shared a hash would make each registration compare with all of them.
func TestSimilarTextsHashApart(t *testing.T) {
	const count = 100_000
	hashes := map[uint64]bool{}
	for i := range count {
		hashes[hashWords(fmt.Sprintf(`{"name":"f%d","size":"s%d"}`, i/300, i%300))] = true
	}
	if len(hashes) != count {
		t.Errorf("%d texts have only %d hashes", count, len(hashes))
	}
}

// BenchmarkScale registers schemas, ten in each subject, and then loads their records.
func BenchmarkScale(b *testing.B) {
	for _, count := range []int{1000, 10_000, 100_000} {
		var topic []Record
		fill := func() {
			s := NewState(format.Parser)
			topic = nil
			for i := range count {
				_, records, err := s.Register(Registration{Subject: fmt.Sprint("subject-", i/10), Schema: recordSchema("R", fmt.Sprint(i))})
				if err != nil {
					b.Fatal(err)
				}
				applyAll(s, records)
				topic = append(topic, records...)
			}
		}
		b.Run(fmt.Sprint("register/", count), func(b *testing.B) {
			for b.Loop() {
				fill()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/schema")
		})
		b.Run(fmt.Sprint("load/", count), func(b *testing.B) {
			if topic == nil {
				fill()
			}
			before := heapBytes()
			var s *State
			for b.Loop() {
				s = NewState(format.Parser)
				applyAll(s, topic)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/schema")
			b.ReportMetric((heapBytes()-before)/float64(count), "heap-bytes/schema")
			b.ReportMetric(float64(s.Stats().Bytes)/float64(count), "counted-bytes/schema")
		})
	}
}

func heapBytes() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
