package checker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Value 1 survives a recovery. Values 2 and 3 are acknowledged, read and committed before it, and are lost. Value 4 is new.
const recoveredHistory = `{"index":0,"time":0,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[1],"acks":"all"}
{"index":1,"time":1,"process":0,"kind":"ok","op":"produce","offset":0,"log_start":0}
{"index":2,"time":2,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[2,3],"acks":"all"}
{"index":3,"time":3,"process":0,"kind":"ok","op":"produce","offset":1,"log_start":0}
{"index":4,"time":4,"process":1,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0}
{"index":5,"time":5,"process":1,"kind":"ok","op":"fetch","records":[[0,1],[1,2],[2,3]],"high_watermark":3,"log_start":0}
{"index":6,"time":6,"process":1,"kind":"invoke","op":"commit","group":"g","offsets":[["t",0,3]]}
{"index":7,"time":7,"process":1,"kind":"ok","op":"commit"}
{"index":8,"time":8,"process":-1,"kind":"note","op":"recovered","topic":"t","partition":0,"offset":1,"next":100}
{"index":9,"time":9,"process":0,"kind":"invoke","op":"produce","topic":"t","partition":0,"values":[4],"acks":"all"}
{"index":10,"time":10,"process":0,"kind":"ok","op":"produce","offset":100,"log_start":0}
{"index":11,"time":11,"process":1,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":3,"continue":true}
{"index":12,"time":12,"process":1,"kind":"ok","op":"fetch","records":[[100,4]],"high_watermark":101,"log_start":0}
{"index":13,"time":13,"process":2,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":0,"final":true}
{"index":14,"time":14,"process":2,"kind":"ok","op":"fetch","records":[[0,1],[100,4]],"high_watermark":101,"log_start":0}
{"index":15,"time":15,"process":2,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":101,"final":true}
{"index":16,"time":16,"process":2,"kind":"ok","op":"fetch","records":[],"high_watermark":101,"log_start":0}
`

func TestRecoveryExcusesOnlyWhatItGaveUp(t *testing.T) {
	for name, c := range map[string]struct {
		old, new string
		want     checker.Name
	}{
		"as planned":                       {},
		"a record below the loss is gone":  {`[[0,1],[100,4]]`, `[[100,4]]`, checker.PollSkip},
		"the plan gave up less":            {`"offset":1,"next"`, `"offset":3,"next"`, checker.IntPollSkip},
		"another partition is recovered":   {`"partition":0,"offset":1,"next"`, `"partition":1,"offset":1,"next"`, checker.OffsetGap},
		"the old side still acknowledges":  {`"produce","offset":100`, `"produce","offset":3`, checker.LostWrite},
		"a reader skips the new record":    {`"records":[[100,4]],`, `"next":101,"records":[],`, checker.PollSkip},
		"the old side still serves a read": {`[[100,4]],"high_watermark":101`, `[],"high_watermark":3`, checker.StaleRead},
	} {
		h, err := histories.Read(strings.NewReader(strings.Replace(recoveredHistory, c.old, c.new, 1)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r := checker.Check(h, nil, checker.Options{})
		found := slices.ContainsFunc(r.Anomalies, func(a checker.Anomaly) bool { return a.Name == c.want })
		if c.want == "" && r.Verdict != checker.Pass || c.want != "" && !found {
			t.Errorf("%s: %s with %v, want %q", name, r.Verdict, r.Anomalies, c.want)
		}
	}
}

func TestReaderAmongLostOffsetsIsServedFromTheirEnd(t *testing.T) {
	before, _, _ := strings.Cut(recoveredHistory, `{"index":11,`)
	const after = `{"index":11,"time":11,"process":0,"kind":"invoke","op":"delete_records","topic":"t","partition":0,"before":100}
{"index":12,"time":12,"process":0,"kind":"ok","op":"delete_records","log_start":100}
{"index":13,"time":13,"process":2,"kind":"invoke","op":"fetch","topic":"t","partition":0,"offset":POSITION}
{"index":14,"time":14,"process":2,"kind":"ok","op":"fetch","records":[[100,4]],"high_watermark":101,"log_start":100}
`
	// From offset 0, the reader would miss the deleted value 1 unawares.
	for position, fails := range map[string]bool{"3": false, "0": true} {
		h, err := histories.Read(strings.NewReader(before + strings.Replace(after, "POSITION", position, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if r := checker.Check(h, nil, checker.Options{}); (r.Verdict == checker.Fail) != fails {
			t.Errorf("from offset %s: %s with %v", position, r.Verdict, r.Anomalies)
		}
	}
}
