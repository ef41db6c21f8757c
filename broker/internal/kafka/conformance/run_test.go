package conformance_test

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// patience bounds the wait for an answer, and the repetitions of a step.
	patience = 20 * time.Second
	// pause is the time between two attempts, and the silence which shows that a request waits.
	pause = 50 * time.Millisecond
	// settling is the time that Kafka gets to tell all its brokers of a change.
	settling = 5 * time.Second
	// markerTime is the time that Kafka gets for the markers, which it writes after its answer.
	markerTime = time.Second
)

// transient matches the errors after which any client looks for the right node and asks again.
var transient = regexp.MustCompile(`NOT_LEADER|NOT_COORDINATOR|=(LEADER|COORDINATOR|OFFSET)_NOT_AVAILABLE|LOAD_IN_PROGRESS|CONCURRENT_TRANSACTIONS`)

// A target is a cluster that scripts are sent to.
type target struct {
	address string
	user    string // "" without SASL
	isKafka bool
}

// A run is one pass through one script.
type run struct {
	target
	t         *testing.T
	pass      pass
	step      *step
	prefix    string            // what @ stands for; it keeps the names of concurrent runs apart
	start     int64             // $t, in milliseconds
	variables map[string]string // by name, with the $
	captured  map[string]string // the names of variables, by kind of id and value
	payloads  map[string]string // the values in the batches that were sent, by their encoded records
	conns     map[string]*conn
}

func newRun(t *testing.T, to target, p pass) *run {
	start := time.Now().Add(-time.Hour).UnixMilli()
	return &run{
		target: to, t: t, pass: p, step: &step{}, prefix: "run" + rand.Text()[:8] + "-", start: start,
		variables: map[string]string{"$t": strconv.FormatInt(start, 10)},
		captured:  map[string]string{}, payloads: map[string]string{}, conns: map[string]*conn{},
	}
}

func (r *run) play(s *script) {
	for _, r.step = range s.steps {
		switch {
		case !r.step.runsIn(r.pass):
		case r.isKafka:
			r.record()
		default:
			r.compare()
		}
	}
}

func (r *run) record() {
	if r.step.has("soon") {
		time.Sleep(settling)
	}
	r.step.kafka[r.pass] = r.attempt()
	if key, _ := requestKey(r.step.verb); requests[key].servedBy == controller {
		time.Sleep(settling)
	}
	if r.step.verb == "EndTxn" {
		time.Sleep(markerTime)
	}
}

func (r *run) compare() {
	kafka, intended := r.step.kafka[r.pass], r.step.reprise[r.pass]
	want := cmp.Or(intended.answer, kafka)
	var got string
	repeat(func() bool {
		got = r.perform()
		return sameAnswer(want, got) || !r.step.has("soon")
	})
	switch {
	case intended.subject != "" && sameAnswer(kafka, got):
		r.t.Errorf("%s: the difference %q no longer occurs", r.step.place, intended.subject)
	case !sameAnswer(want, got):
		r.t.Errorf("%s: %s\nwant: %s\n got: %s", r.step.place, r.step.verb, want, got)
	}
}

// sameAnswer compares field by field. It allows a message where Kafka sends only an error code.
func sameAnswer(want, got string) bool {
	return slices.EqualFunc(token.FindAllString(want, -1), token.FindAllString(got, -1), func(want, got string) bool {
		return got == want || got == want+withMessage
	})
}

// attempt performs the step, again after transient errors unless the step chooses its own way. It is
// only for recording: Reprise has to give Kafka's final answer the first time.
func (r *run) attempt() (answer string) {
	repeat(func() bool {
		answer = r.perform()
		return !transient.MatchString(answer) || r.step.has("to") || r.step.has("on")
	})
	return answer
}

func repeat(done func() bool) {
	for end := time.Now().Add(patience); !done() && time.Now().Before(end); {
		time.Sleep(pause)
	}
}

func (r *run) perform() string {
	switch s := r.step; s.verb {
	case "await":
		return r.receive(r.stepConn(r.address))
	case "sleep":
		time.Sleep(time.Duration(s.number("ms")) * time.Millisecond)
		return ""
	case "peek":
		return r.stepConn(r.address).peek(pause)
	case "login":
		return r.login(r.stepConn(r.address), r.expand(s.options["as"]), s.options)
	case "bytes":
		frame, err := hex.DecodeString(strings.ReplaceAll(s.options["hex"], " ", ""))
		r.check(err)
		c := r.stepConn(r.address)
		c.write(frame)
		return c.peek(patience)
	}
	request := r.request()
	c := r.stepConn(r.route(request))
	c.send(request, r.step.number("extra")-r.step.number("cut"))
	switch {
	case r.step.has("async"):
		return ""
	case r.step.has("unanswered"):
		return c.probe()
	}
	return r.receive(c)
}

func (r *run) receive(c *conn) string {
	response, err := c.receive()
	if err != nil {
		return err.Error()
	}
	answer := reflect.ValueOf(response).Elem()
	for _, capture := range r.step.captures {
		value := firstValue(answer, capture.word)
		r.variables[capture.name] = value
		r.captured[idKinds[capture.word]+value] = capture.name
	}
	return cmp.Or(r.formatFields(answer), "ok")
}

func (r *run) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%s: %v", r.step.place, err)
	}
}
