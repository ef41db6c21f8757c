package baseline

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// results reads values with slashes between them.
func results(values string) (list []Result) {
	for value := range strings.SplitSeq(values, "/") {
		list = append(list, Result{Value: []byte(value)})
	}
	return list
}

func TestWhatIsLeftOut(t *testing.T) {
	hints := Hints{Ignored: []string{"tries"}, Given: map[string]bool{"a": true, "b": true, "2020-02-02": true}, Processes: map[string]bool{"w-1": true}}
	for _, test := range []struct{ one, other, want string }{
		{`{"id":"a","n":1}/{"id":"b","n":2}`, `{"n": 2, "id": "b"}/{"n":1,"id":"a"}`, "[]"},
		{`{"id":"a","at":{"ms":5}}`, `{"id":"a","at":{"ms":6}}`, "[value.at.ms]"},
		{`[{"id":"a","u":"x"}]`, `[{"id":"a","u":"y"}]`, "[value.*.u]"},
		{"1|a/2|b", "1|b/2|a", "[value.1]"},
		{"a w-1 2020-02-02 2026-01-01", "a w-1 2020-02-02 2026-01-01", "[value.2 value.4]"},
		{`{"id":"a","tries":[1]}`, `{"id":"a"}`, "[]"},
		{"0.30000000000000004", "0.3", "[]"},
		{"a|0.30000000000000004", "a|0.3", "[]"},
		{`[{"a":1},{"b":1}]`, `[{"b":1},{"a":1}]`, "their results have lists in different orders"},
		{"a/b", "a", "one had 2 results, and another 1"},
		{"x", "y", "no part of their results is the same"},
		{`{"id":"a","x":1}`, `{"id":"a","y":1}`, "their results have different fields"},
	} {
		b, err := New([][]Result{results(test.one), results(test.other)}, hints)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(b.LeftOut)
		}
		if got != test.want {
			t.Errorf("%s and %s: %s, want %s", test.one, test.other, got, test.want)
		}
	}
}

// Whatever the order and the times, a run differs exactly if its sorted ids do.
func TestCompareAgreesWithSorting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now, ids := 0, rapid.SliceOfN(rapid.IntRange(0, 2), 1, 4)
		run := func(ids []int) (list []Result) {
			for _, id := range rapid.Permutation(ids).Draw(t, "order") {
				now++
				list = append(list, Result{Value: fmt.Appendf(nil, `{"at":%d,"id":%d}`, now, id)})
			}
			return list
		}
		want, got := ids.Draw(t, "want"), ids.Draw(t, "got")
		b, err := New([][]Result{run(want), run(want)}, Hints{})
		if err != nil {
			t.Fatal(err)
		}
		d := b.Compare(run(got))
		surplus, same := len(d.Repeated)+len(d.Foreign), slices.Equal(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
		if same != (surplus+len(d.Missing) == 0) || surplus-len(d.Missing) != len(got)-len(want) {
			t.Fatalf("%+v", d)
		}
	})
}

func FuzzFields(f *testing.F) {
	for _, value := range []string{"", " 1 ", `{"a":[{},[],null,"\u0037"]}`, "a,,b", "\x00\x00\x00\x00\x01{}", "\x00\x00\x00\x07"} {
		f.Add([]byte(value))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		fields := Fields(nil, value)
		if value != nil && len(fields) == 0 || slices.ContainsFunc(fields, func(f Field) bool { return !isWithin(f.Name, "value") }) {
			t.Fatalf("%q has the fields %q", value, fields)
		}
	})
}
