package registry

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

var testSubjects = []string{"a", "b", `c/"😀`}

// A restart from any compaction of the topic changes no answer, and no id is given to two schemas.
func TestCompactionChangesNoAnswer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		whole := NewState(format.Parser)
		restarted := NewState(format.Parser)
		var topic []Record
		meanings := map[ID]string{}
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			decide := drawChange(t)
			before := describe(whole)
			answer, records, err := decide(whole)
			if describe(whole) != before {
				t.Fatal("a decision has changed the state")
			}
			want := fmt.Sprintf("%v %q %v", answer, records, err)
			answer2, records2, err2 := decide(restarted)
			if got := fmt.Sprintf("%v %q %v", answer2, records2, err2); got != want {
				t.Fatalf("after compaction, the decision is\n%s\nand without it\n%s", got, want)
			}
			if e, ok := answer.(Entry); ok && err == nil {
				meaning := fmt.Sprint(e.Text, e.References, string(e.Metadata))
				if old, given := meanings[e.ID]; given && old != meaning && whole.modeInScope(e.Subject) != Import {
					t.Fatalf("id %d was given to %s, and now to %s", e.ID, old, meaning)
				}
				meanings[e.ID] = meaning
			}

			applyAll(whole, records)
			applyAll(restarted, records)
			topic = append(topic, records...)
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				topic = compactSome(t, topic)
				restarted = NewState(format.Parser)
				applyAll(restarted, topic)
			}
			if got, want := describe(restarted), describe(whole); got != want {
				t.Fatalf("after compaction, the state is\n%s\nand without it\n%s", got, want)
			}
			checkIndexes(t, whole)
		}
	})
}

// compactSome removes some superseded records, and some tombstones that are the first of their key.
func compactSome(t *rapid.T, topic []Record) (kept []Record) {
	all := rapid.Bool().Draw(t, "all")
	for i, r := range topic {
		sameKey := func(other Record) bool { return string(other.Key) == string(r.Key) }
		removable := slices.ContainsFunc(topic[i+1:], sameKey) || r.Value == nil && !slices.ContainsFunc(kept, sameKey)
		if !removable || !all && rapid.Bool().Draw(t, "keep") {
			kept = append(kept, r)
		}
	}
	return kept
}

func drawChange(t *rapid.T) func(*State) (any, []Record, error) {
	subject := rapid.SampledFrom(testSubjects).Draw(t, "subject")
	version := rapid.SampledFrom([]Version{Latest, 1, 2, 3}).Draw(t, "version")
	kinds := []string{"register", "register", "register", "import", "version", "version", "subject", "subject", "config", "mode"}
	kind := rapid.SampledFrom(kinds).Draw(t, "kind")
	variant := rapid.Bool().Draw(t, "variant")
	switch kind {
	case "version":
		return func(s *State) (any, []Record, error) { return s.DeleteVersion(subject, version, variant) }
	case "subject":
		return func(s *State) (any, []Record, error) { return s.DeleteSubject(subject, variant) }
	case "config":
		return func(s *State) (any, []Record, error) {
			if version == Latest {
				return s.DeleteConfig(subject)
			}
			records, err := s.SetConfig(subject, Config{Level: levels[version-1]})
			return nil, records, err
		}
	case "mode":
		return func(s *State) (any, []Record, error) {
			if version == Latest {
				return s.DeleteMode(subject)
			}
			records, err := s.SetMode(subject, Import, variant)
			return nil, records, err
		}
	}
	r := Registration{Subject: subject, Schema: drawSchema(t), Normalize: variant}
	if kind == "import" {
		r.ID = ID(rapid.IntRange(1, 8).Draw(t, "id"))
		r.Version = max(version, 0)
	}
	return func(s *State) (any, []Record, error) { return s.Register(r) }
}

func drawSchema(t *rapid.T) Schema {
	schema := Schema{Text: rapid.SampledFrom([]string{`"int"`, ` "int" `, `"long"`, `"float"`, `"string"`}).Draw(t, "text")}
	switch rapid.IntRange(0, 5).Draw(t, "extra") {
	case 0:
		schema.References = []Reference{{Name: "n", Subject: rapid.SampledFrom(testSubjects).Draw(t, "target"), Version: Latest}}
	case 1:
		schema.Metadata = json.RawMessage(`{ "properties": {"k": "<v>"} }`)
	}
	return schema
}

func applyAll(s *State, records []Record) {
	for _, r := range records {
		s.Apply(r.Key, r.Value)
	}
}

// describe returns the answers to all queries.
func describe(s *State) string {
	var text strings.Builder
	show := func(answer any, err error) { fmt.Fprintln(&text, string(marshal(answer)), err) }
	show(s.Stats(), nil)
	show(s.Subjects("", false), nil)
	for _, subject := range append(s.Subjects("", true), testSubjects...) {
		show(s.Config(subject, false))
		show(s.Mode(subject, false))
		versions, _ := s.Versions(subject, true)
		for _, e := range versions {
			show(s.ByID(e.ID))
			show(s.ByGUID(e.GUID))
			show(s.ReferencedBy(subject, e.Version))
		}
	}
	return text.String()
}

// checkIndexes compares the indexes and the size with a walk of all versions, and wants no dangling reference.
func checkIndexes(t *rapid.T, s *State) {
	walked := NewState(format.Parser)
	for _, subject := range s.Subjects("", true) {
		for _, v := range s.subjects[subject] {
			walked.put(v.entry())
			if _, err := s.parse(v.schema); err != nil {
				t.Fatalf("version %d of %s: %v", v.number, subject, err)
			}
		}
	}
	sizes := func(s *State) string {
		return fmt.Sprintf("%d versions, %d ids, %d GUIDs, %d hashes, %d referenced",
			s.stats.Versions, len(s.byID), len(s.byGUID), len(s.byWords), len(s.referrers))
	}
	if sizes(s) != sizes(walked) {
		t.Fatalf("the state has %s, but should have %s", sizes(s), sizes(walked))
	}
}

// Any records leave a state that answers queries, and from which everything can be deleted.
func FuzzApply(f *testing.F) {
	f.Add(`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}
{"id":1,"schema":"\"int\"","references":[{"name":"n","subject":"a","version":1}],"metadata":{ }}
{"keytype":"DELETE_SUBJECT","subject":"a","seq":1}
{"version":1}
{"keytype":"CLEAR_SUBJECT"}
{}`)
	f.Add(`{"keytype":"CONFIG","subject":null}
{"compatibilityLevel":"FULL","defaultMetadata":{"tags":{}}}
{"keytype":"MODE","subject":"a"}
{"mode":"IMPORT"}
{"keytype":"NOOP","subject":"__reprise_highest_id"}
{"id":2147483647}`)
	f.Fuzz(func(t *testing.T, lines string) {
		s := NewState(format.Parser)
		for pair := range slices.Chunk(strings.Split(lines, "\n"), 2) {
			s.Apply([]byte(pair[0]), []byte(pair[len(pair)-1]))
		}
		describe(s)
		skipped := s.Stats().Skipped
		for _, subject := range s.Subjects("", true) {
			_, records, _ := s.Register(Registration{Subject: subject, Schema: Schema{Text: `"long"`}})
			applyAll(s, records)
			_, records, _ = s.DeleteVersion(subject, Latest, false)
			applyAll(s, records)
			for _, v := range slices.Clone(s.subjects[subject]) {
				applyAll(s, s.tombstones(versionKey(subject, v.number)))
			}
		}
		left := len(s.subjects) + len(s.byID) + len(s.byGUID) + len(s.byWords) + len(s.referrers)
		if left > 0 || s.Stats().Versions != 0 || s.Stats().Skipped != skipped {
			t.Fatalf("%d entries of indexes are left, with %+v", left, s.Stats())
		}
	})
}
