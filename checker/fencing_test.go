package checker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

func TestNothingJoinsAnAbortedTransaction(t *testing.T) {
	const abort = `"process":0,"kind":"invoke","op":"end_txn","txn":1,"commit":false`
	const aborted, inDoubt = `"process":0,"kind":"ok","op":"end_txn"`, `"process":0,"kind":"info","op":"end_txn","error":"DISCONNECTED"`
	for op, fields := range map[string][2]string{
		"produce": {`,"topic":"t","partition":0,"values":[1],"acks":"all"`, `,"offset":0,"log_start":0`},
		"commit":  {`,"group":"g","offsets":[["t",0,0]]`, ``},
		"end_txn": {`,"commit":true`, ``},
	} {
		head := fmt.Sprintf(`"process":1,"op":%q,"kind":`, op)
		asked, taken, refused := head+`"invoke","txn":1`+fields[0], head+`"ok"`+fields[1], head+`"fail","error":"PRODUCER_FENCED"`
		for _, c := range []struct {
			name   string
			events []string
			wrong  bool
		}{
			{"taken after the abort", []string{abort, aborted, asked, taken}, true},
			{"refused after the abort", []string{abort, aborted, asked, refused}, false},
			{"begun during the abort", []string{abort, asked, aborted, taken}, false},
			{"taken after an abort in doubt", []string{abort, inDoubt, asked, taken}, false},
		} {
			var text strings.Builder
			for i, event := range c.events {
				fmt.Fprintf(&text, "{\"index\":%d,\"time\":%[1]d,%s}\n", i, event)
			}
			h, err := histories.Read(strings.NewReader(text.String()))
			if err != nil {
				t.Fatal(err)
			}
			r := checker.Check(h, nil, checker.Options{})
			if slices.ContainsFunc(r.Anomalies, func(a checker.Anomaly) bool { return a.Name == checker.Unfenced }) != c.wrong {
				t.Errorf("%s %s: %+v", op, c.name, r.Anomalies)
			}
		}
	}
}
