package clients

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// kafka-python has a bug that no setting avoids, and that shows on Apache Kafka too. If it cannot connect to a
// coordinator, Sender._maybe_send_pending_request logs that it will retry, but does not queue the request again.
// The caller then waits for the answer. If the request is AddPartitionsToTxn, the records that wait for it expire
// after two minutes, and the relay exits. These are the signs of the bug in the log of relay_kafka_python.py.
const (
	relayStarts    = "The relay starts.\n"
	dropWarning    = "Going to back off and retry: KafkaConnectionError: Node coordinator-"
	stackAtSIGTERM = "SIGTERM in:\n"
	expiredExit    = `fatal: KafkaTimeoutError("Expiring `
)

var (
	producerWaits  = regexp.MustCompile(`/kafka/producer/\w+\.py", line \d+, in wait\n`)
	stalledProcess = regexp.MustCompile(`The last output of (\S+):`)
)

// hungByDroppedRequest reports whether that bug explains a failure and all its warnings, or the warnings of a run
// that has passed. A lost, doubled or reordered result is never excused, because reprise-sim reports those ahead of
// not-processed.
func (o relayOutcome) hungByDroppedRequest(t *testing.T, logs fs.FS) bool {
	if o.Verdict == "pass" && len(o.Warnings) > 0 {
		return !slices.ContainsFunc(o.Warnings, func(w string) bool { return !stoodStillUntilExpiry(t, logs, w) })
	}
	if o.Name != "not-processed" {
		return false
	}
	files, err := fs.Glob(logs, "*.log")
	check(t, err)
	hung := map[string]bool{}
	for _, file := range files {
		text, err := fs.ReadFile(logs, file)
		check(t, err)
		starts := strings.Split(string(text), relayStarts)
		logged, stack, _ := strings.Cut(starts[len(starts)-1], stackAtSIGTERM)
		if !producerWaits.MatchString(stack) {
			continue
		}
		if !strings.Contains(logged, dropWarning) {
			return false
		}
		hung[strings.TrimSuffix(file, ".log")] = true
	}
	unexplained := func(finding string) bool {
		blamed := stalledProcess.FindStringSubmatch(finding)
		return blamed == nil || !hung[blamed[1]]
	}
	return !unexplained(o.Report) && !slices.ContainsFunc(o.Warnings, unexplained)
}

// stoodStillUntilExpiry reports whether a warning is about a process whose records expired after a dropped request.
func stoodStillUntilExpiry(t *testing.T, logs fs.FS, warning string) bool {
	blamed := stalledProcess.FindStringSubmatch(warning)
	if blamed == nil || !strings.HasPrefix(warning, "stood-still:") {
		return false
	}
	text, err := fs.ReadFile(logs, blamed[1]+".log")
	check(t, err)
	return slices.ContainsFunc(strings.Split(string(text), relayStarts), func(start string) bool {
		logged, _, expired := strings.Cut(start, expiredExit)
		return expired && strings.Contains(logged, dropWarning)
	})
}

func TestOnlyADroppedRequestExcusesAStandstill(t *testing.T) {
	const (
		dropped    = dropWarning + "3 not ready after 30000 ms\n"
		standstill = "stood-still: The last output of worker-1:"
	)
	for _, c := range []struct {
		story, blamed, other string
		warnings             []string
		excused              bool
	}{
		{"the bug", dropped + expiredExit + relayStarts, "", []string{standstill}, true},
		{"no warning", dropped + expiredExit, "", nil, false},
		{"another warning", dropped + expiredExit, "", []string{standstill, "zombie-write: The last output of worker-1:"}, false},
		{"an expiry without a drop", expiredExit, "", []string{standstill}, false},
		{"a drop without an expiry", dropped, "", []string{standstill}, false},
		{"a drop before a restart", dropped + relayStarts + expiredExit, "", []string{standstill}, false},
		{"the bug in a process that is not blamed", "", dropped + expiredExit, []string{standstill}, false},
	} {
		logs := fstest.MapFS{"worker-1.log": {Data: []byte(c.blamed)}, "worker-2.log": {Data: []byte(c.other)}}
		o := relayOutcome{Verdict: "pass", Warnings: c.warnings}
		if got := o.hungByDroppedRequest(t, logs); got != c.excused {
			t.Errorf("%s: excused is %v, want %v", c.story, got, c.excused)
		}
	}
}

func TestOnlyADroppedRequestExcusesAHang(t *testing.T) {
	const (
		dropped  = dropWarning + "3 not ready after 30000 ms\n"
		retried  = "Going to back off and retry: KafkaConnectionError: Node 3 not ready after 30000 ms\n"
		inCommit = stackAtSIGTERM + `  File "/kafka/producer/transaction_manager.py", line 795, in wait` + "\n"
		inPoll   = stackAtSIGTERM + `  File "/kafka/consumer/group.py", line 700, in poll` + "\n"
		hang     = "not-processed"
		report   = "The last output of worker-1:"
	)
	for _, c := range []struct {
		story, failure, blamed, other string
		warnings                      []string
		excused                       bool
	}{
		{"the bug", hang, dropped + inCommit, inPoll, nil, true},
		{"the bug in both", hang, dropped + inCommit, dropped + inCommit, nil, true},
		{"a warning of the same stall", hang, dropped + inCommit, inPoll, []string{"stalled-group: " + report}, true},
		{"another warning", hang, dropped + inCommit, inPoll, []string{"zombie-write: worker-1"}, false},
		{"a lost result", "lost-result", dropped + inCommit, inPoll, nil, false},
		{"no dropped request", hang, inCommit, inPoll, nil, false},
		{"a request that is retried", hang, retried + inCommit, inPoll, nil, false},
		{"a drop before a restart", hang, dropped + relayStarts + inCommit, inPoll, nil, false},
		{"a drop after SIGTERM", hang, inCommit + dropped, inPoll, nil, false},
		{"a hang in the consumer", hang, dropped + inPoll, inPoll, nil, false},
		{"the bug in a process that is not blamed", hang, inPoll, dropped + inCommit, nil, false},
		{"another hang beside the bug", hang, dropped + inCommit, inCommit, nil, false},
	} {
		logs := fstest.MapFS{"worker-1.log": {Data: []byte(c.blamed)}, "worker-2.log": {Data: []byte(c.other)}}
		o := relayOutcome{Name: c.failure, Report: report, Warnings: c.warnings}
		if got := o.hungByDroppedRequest(t, logs); got != c.excused {
			t.Errorf("%s: excused is %v, want %v", c.story, got, c.excused)
		}
	}
}
