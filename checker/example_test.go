package checker_test

import (
	"fmt"
	"log"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// A producer sends the value 17 once, and a reader finds it at two offsets.
func ExampleCheck() {
	history, err := histories.Read(strings.NewReader(`
{"index":0,"time":10,"process":1,"kind":"invoke","op":"produce","topic":"orders","partition":0,"values":[17],"acks":"all","producer":5,"epoch":0,"sequence":0}
{"index":1,"time":20,"process":1,"kind":"ok","op":"produce","offset":0,"log_start":0}
{"index":2,"time":30,"process":2,"kind":"invoke","op":"fetch","topic":"orders","partition":0,"offset":0,"final":true}
{"index":3,"time":40,"process":2,"kind":"ok","op":"fetch","records":[[0,17],[1,17]],"high_watermark":2,"log_start":0}
`))
	if err != nil {
		log.Fatal(err)
	}
	report := checker.Check(history, nil, checker.Options{})
	fmt.Println(report.Verdict)
	for _, anomaly := range report.Anomalies {
		fmt.Println(anomaly.Name, "of value", anomaly.Value, "in", anomaly.Topic)
	}
	// Output:
	// fail
	// duplicate of value 17 in orders
}
