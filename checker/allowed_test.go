package checker_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Value 1 is stored twice, and value 2 after it. The final read goes to offset 3.
const doubledHistory = `{"index":0,"time":0,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[1],"acks":"all"}
{"index":1,"time":1,"process":0,"kind":"ok","op":"produce","offset":1,"log_start":0}
{"index":2,"time":2,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[2],"acks":"all"}
{"index":3,"time":3,"process":0,"kind":"ok","op":"produce","offset":2,"log_start":0}
{"index":4,"time":4,"process":0,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0,"final":true}
{"index":5,"time":5,"process":0,"kind":"ok","op":"fetch","records":[[0,1],[1,1]LAST],"high_watermark":3,"log_start":0,"next":3}
{"index":6,"time":6,"process":0,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":3,"final":true}
{"index":7,"time":7,"process":0,"kind":"ok","op":"fetch","records":[],"high_watermark":3,"log_start":0}
{"index":8,"time":8,"process":-1,"kind":"note","op":"allowed",NOTE}
`

func TestNoteAllowsOnlyItsAnomaly(t *testing.T) {
	for _, c := range []struct {
		note, last string
		want       checker.Name
	}{
		{`"name":"duplicate"`, ",[2,2]", ""},
		{`"name":"duplicate","topic":"t"`, ",[2,2]", ""},
		{`"name":"duplicate","topic":"other"`, ",[2,2]", checker.Duplicate},
		{`"name":"offset-gap"`, ",[2,2]", checker.Duplicate},
		{`"name":"duplicate"`, "", checker.LostWrite},
	} {
		h, err := histories.Read(strings.NewReader(strings.NewReplacer("NOTE", c.note, "LAST", c.last).Replace(doubledHistory)))
		if err != nil {
			t.Fatal(err)
		}
		r := checker.Check(h, nil, checker.Options{})
		if c.want == "" && (r.Verdict != checker.Pass || len(r.Allowed) != 1) || c.want != "" && (r.Verdict != checker.Fail || r.Anomalies[0].Name != c.want) {
			t.Errorf("%+v: %s with %v; allowed are %v", c, r.Verdict, r.Anomalies, r.Allowed)
		}
	}
}

// Value 1 is committed. A fetch misses it, and another read follows.
const laggingHistory = `{"index":0,"time":0,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[1],"acks":"all","txn":1}
{"index":1,"time":1,"process":0,"kind":"ok","op":"produce","offset":0,"log_start":0}
{"index":2,"time":2,"process":0,"kind":"invoke","op":"end_txn","txn":1,"commit":true}
{"index":3,"time":3,"process":0,"kind":"ok","op":"end_txn"}
{"index":4,"time":4,"process":0,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0,"isolation":"LEVEL"}
{"index":5,"time":5,"process":0,"kind":"ok","op":"fetch","records":[],"high_watermark":0,"log_start":0}
{"index":6,"time":6,"process":0,"kind":"invoke",CALL,"topic":"t","partition":0,"isolation":"LEVEL"}
{"index":7,"time":7,"process":0,ANSWER}
{"index":8,"time":8,"process":-1,"kind":"note","op":"allowed","name":"stale-read"}
`

func TestAllowedStaleReadIsOnlyAnEmptyFetch(t *testing.T) {
	const latest = `"op":"list_offsets","spec":"latest"`
	for _, level := range []string{"read_committed", "read_uncommitted"} {
		for _, c := range []struct {
			call, answer string
			want         checker.Name
		}{
			{latest, `"kind":"ok","op":"list_offsets","offset":2`, ""},
			{latest, `"kind":"ok","op":"list_offsets","offset":0`, checker.EndOffsetRegress},
			{`"op":"fetch","offset":1`, `"kind":"fail","op":"fetch","error":"OFFSET_OUT_OF_RANGE"`, checker.EndOffsetRegress},
			{`"op":"fetch","offset":0,"final":true`, `"kind":"ok","op":"fetch","records":[],"high_watermark":0,"log_start":0`, checker.Unseen},
		} {
			h, err := histories.Read(strings.NewReader(strings.NewReplacer("LEVEL", level, "CALL", c.call, "ANSWER", c.answer).Replace(laggingHistory)))
			if err != nil {
				t.Fatal(err)
			}
			r := checker.Check(h, nil, checker.Options{})
			if first := append(r.Anomalies, checker.Anomaly{})[0]; first.Name != c.want || len(r.Allowed) == 0 {
				t.Errorf("%s, %+v: found %v; allowed are %v", level, c, r.Anomalies, r.Allowed)
			}
		}
	}
}
