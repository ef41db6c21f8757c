package simtest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCrashesAreToldFromChosenExits(t *testing.T) {
	const failed = "exit status 1"
	const inMain = "Traceback (most recent call last):\nFile \"w.py\", line 9, in <module>\nKafkaError: denied\n"
	const inTask = "Traceback (most recent call last):\nFile \"w.py\", line 3, in bill\nKafkaError: denied\n"
	const chain = "The above exception was the direct cause of the following exception:\n"
	const forgotten = "Future exception was never retrieved\nfuture: <Future finished>\n"
	stack := strings.Repeat("\nat Billing.bill(Billing.java:40)", 2*maxLastLines)
	for _, test := range []struct {
		printed, status string
		ago             time.Duration
		crash           bool
	}{
		{inMain, failed, 0, true},
		{inTask + chain + inMain, failed, 0, true},
		{inTask + forgotten + inTask + inMain, failed, 0, true},
		{inTask + "fatal: denied", failed, 0, false},
		{"fatal: denied\n" + forgotten + inTask + chain + inMain, failed, 0, false},
		{"panic: denied" + stack, "exit status 2", 0, true},
		{`Exception in thread "main" KafkaException: denied` + stack, failed, 0, true},
		{"Error: denied\nNode.js v22.1.0", failed, 0, true},
		{"thread 'main' panicked at src/main.rs:4:5:", "exit status 101", 0, true},
		{"working", "signal: segmentation fault (core dumped)", 0, true},
		{"working", "exit status 134", 0, true},
		{"fatal: denied", failed, 0, false},
		{"org.apache.kafka.common.KafkaException: denied" + stack, failed, 0, false},
		{inMain + "fatal: denied", failed, time.Hour, false},
		{"giving up", "signal: terminated", 0, false},
	} {
		var o output
		lines := strings.Split(test.printed, "\n")
		for _, line := range lines {
			o.keep(line, time.Now().Add(-test.ago))
		}
		got, _ := errors.AsType[*exitError](o.exit(errors.New(test.status)))
		if got.exit.Crash != test.crash || test.crash && !slices.Contains(got.exit.Lines, lines[0]) {
			t.Errorf("%q with %s: %+v", lines[0], test.status, got.exit)
		}
	}
}
