package backupdir

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
)

// finished is above all delivery counts in a list of records.
const finished = 3

// progressOf returns the share that has a delivery count, or finished, for each offset.
func progressOf(records []int32) Offset {
	s := &api.ShareInfo{Next: int64(len(records))}
	for at, n := range records {
		if n != finished {
			s.Ranges = append(s.Ranges, &api.ShareRange{First: int64(at), Last: int64(at), Deliveries: n})
		}
	}
	return Offset{}.WithShare(s)
}

func TestRangesActLikeSingleRecords(t *testing.T) {
	const most = 8
	rapid.Check(t, func(t *rapid.T) {
		records := rapid.SliceOfN(rapid.Int32Range(0, finished), 0, most)
		a, b, end := records.Draw(t, "a"), records.Draw(t, "b"), rapid.IntRange(0, most).Draw(t, "end")
		var want, got [most]int32
		copy(want[:], a)
		for at, n := range b {
			want[at] = max(want[at], n)
		}
		clear(want[end:])
		o := progressOf(a).Merge(progressOf(b)).Below(api.Offset(end))
		s := o.Share("g")
		for at := range s.Next {
			got[at] = finished
		}
		for _, r := range s.Ranges {
			for at := r.First; at <= r.Last; at++ {
				got[at] = r.Deliveries
			}
		}
		if got != want || o.hasInvalidRanges() || !o.SameProgress(progressOf(want[:])) {
			t.Fatalf("%+v has the records %v, want %v", o, got, want)
		}
	})
}

// These manifests lack only their checksums. They must never be rewritten.
const (
	upToStart = `{"cluster":"c","time":"2026-01-02T00:00:00Z","run":1,"topics":[{"name":"t","id":1,"copy":"c","replicas":1,` +
		`"partitions":[{"start":0,"end":9}]}],"groups":[{"name":"g","share":true,"offsets":[{"topic":"t","partition":0,"offset":1`
	version4 = "reprise backup manifest 4\n" + upToStart + `}]}],"group_configs":{"g":{"share.delivery.count.limit":"3"}}}` + "\n"
	version5 = "reprise backup manifest 5\n" + upToStart + `,"unfinished":[{"first":1,"end":3,"deliveries":2},{"first":5,"end":6}],"next":8}]}]}` + "\n"
)

func sealed(text string) []byte { return append([]byte(text), trailer([]byte(text))...) }

func TestVersions4And5AreWrittenAsTheyWereRead(t *testing.T) {
	for version, text := range map[int]string{4: version4, 5: version5} {
		m, err := decode(manifestName, sealed(text))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := encode(manifestName, m); string(got) != string(sealed(text)) {
			t.Errorf("got %s, %v; want %s", got, err, text)
		}
		if later := (&Manifest{Earlier: []Earlier{{Manifest: *m}}}); later.Version() != version {
			t.Errorf("a kept run of version %d needs version %d", version, later.Version())
		}
	}
}

func TestInvalidRangesAreRefused(t *testing.T) {
	for _, edit := range [][2]string{
		{`"next":8`, `"next":10`}, {`"next":8`, `"next":5`}, {`"offset":1`, `"offset":0`}, {`"offset":1`, `"offset":2`},
		{`"first":5`, `"first":2`}, {`"first":5`, `"first":6`}, {`"deliveries":2`, `"deliveries":-1`},
		{`"deliveries":2`, `"deliveries":32768`}, {`"share":true`, `"share":false`}, {`"unfinished"`, `"other"`},
	} {
		if _, err := decode(manifestName, sealed(strings.Replace(version5, edit[0], edit[1], 1))); err == nil || !strings.Contains(err.Error(), `group "g"`) {
			t.Errorf("%s: got %v", edit[1], err)
		}
	}
}
