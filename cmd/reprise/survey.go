package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
)

const (
	// surveyTime is how long to wait for unresponsive nodes when asking all nodes for their state.
	surveyTime = 1500 * time.Millisecond
	// surveyPause is the pause before the nodes are asked again, for example during an election.
	surveyPause = 200 * time.Millisecond
	// recheckTime is how long to wait for nodes that have answered before; see survey.recheck.
	recheckTime = 300 * time.Millisecond
)

// nodeCaller sends requests to single nodes, as directCalls does.
type nodeCaller interface {
	ask(ctx context.Context, to string, request *api.Request) (*api.Response, *api.Error)
	close()
}

// survey asks every node of a cluster for its own state. This works without a majority.
type survey struct {
	inquiry   nodeCaller
	bootstrap []string
	// timeout is how long to wait for the first answer.
	timeout time.Duration
	// earlier has the nodes' answers from the previous round of requests.
	earlier []*nodeReport
}

// newSurvey makes a survey from a command's flags.
func (c *connection) newSurvey() (*survey, error) {
	credentials, err := c.check()
	if err != nil {
		return nil, err
	}
	return &survey{inquiry: newInquiry(credentials), bootstrap: c.bootstrap, timeout: c.timeout}, nil
}

// nodeReport is the answer of the node at an address.
type nodeReport struct {
	address string
	// node is the node's description of itself, or nil if it did not answer.
	node *api.DescribeNodeResponse
	// err says why the node did not answer.
	err *api.Error
	// known is the node's metadata, which may be out of date.
	known *api.MetadataResponse
	// confirmed is metadata that a majority of the meta group has confirmed, or nil.
	confirmed *api.MetadataResponse
}

// view asks the nodes for the state of the cluster. During an election or another short transition
// it asks again, until surveyTime is over. It fails if no node answers.
func (s *survey) view(ctx context.Context) (*clusterView, error) {
	begun := time.Now()
	s.earlier = nil
	for {
		heard := s.collect(ctx, begun)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s.reuseLast(heard)
		if err := s.errorIfNoAnswer(heard); err != nil {
			return nil, err
		}
		v, passing := viewCluster(heard)
		switch {
		case !passing:
			return v, nil
		case time.Since(begun)+surveyPause < surveyTime:
			time.Sleep(surveyPause)
		case v.State == noMajority:
			s.recheck(ctx, heard)
			v, _ = viewCluster(heard)
			return v, nil
		default:
			return v, nil
		}
	}
}

// recheck renews the reports of the nodes that have answered. A silent node makes a round last until surveyTime is
// over. By then the other answers are old, and the election that they show has usually ended.
func (s *survey) recheck(ctx context.Context, heard []*nodeReport) {
	ctx, cancel := context.WithTimeout(ctx, recheckTime)
	defer cancel()
	var requests sync.WaitGroup
	for _, t := range heard {
		if t.node == nil {
			continue
		}
		// The two store their answers in different fields. A failure leaves the earlier answer in place.
		requests.Go(func() { s.describe(ctx, t)() })
		requests.Go(func() { s.confirm(ctx, t, new(bool))() })
	}
	requests.Wait()
}

// reuseLast fills in the previous round's report for each node whose request was still pending when
// this round ended.
func (s *survey) reuseLast(heard []*nodeReport) {
	for i, t := range heard {
		at := slices.IndexFunc(s.earlier, func(e *nodeReport) bool { return e.address == t.address })
		if t.node == nil && t.err == nil && at >= 0 {
			heard[i] = s.earlier[at]
		}
	}
	s.earlier = heard
}

// errorIfNoAnswer returns an error if no node has answered.
func (s *survey) errorIfNoAnswer(heard []*nodeReport) error {
	var reasons []string
	addresses := make(map[string][]string) // by reason
	for _, t := range heard {
		if t.node != nil {
			return nil
		}
		// An error that is not retriable means misconfiguration, such as a wrong password, rather
		// than an outage.
		if t.err != nil && !t.err.Code.Retriable() {
			return &client.Error{Op: "describe the node at " + t.address, Code: t.err.Code, Definite: true, Message: t.err.Message}
		}
		why := cmp.Or(t.err.GetMessage(), noAnswerInTime+"; do nodes run there, and does this machine reach them?")
		if addresses[why] == nil {
			reasons = append(reasons, why)
		}
		addresses[why] = append(addresses[why], t.address)
	}
	for i, why := range reasons {
		reasons[i] = fmt.Sprintf("%s (%s)", strings.Join(addresses[why], ", "), why)
	}
	return &noAnswerError{"no node answers: " + strings.Join(reasons, ", ")}
}

// noAnswerError means that no node of a cluster answers.
type noAnswerError struct{ text string }

func (e *noAnswerError) Error() string { return e.text }

func noAnswer(err error) bool {
	var e *noAnswerError
	return errors.As(err, &e)
}

// collect asks the nodes at the bootstrap addresses, and all nodes that their metadata names. It
// asks them in parallel.
func (s *survey) collect(ctx context.Context, begun time.Time) []*nodeReport {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	late := time.NewTimer(time.Until(begun.Add(min(surveyTime, s.timeout))))
	defer late.Stop()
	var heard []*nodeReport
	done := make(chan func(), 16)
	underWay, answered, confirmed := 0, false, false
	ask := func(address string) {
		if slices.ContainsFunc(heard, func(t *nodeReport) bool { return t.address == address }) {
			return
		}
		t := &nodeReport{address: address}
		heard = append(heard, t)
		underWay += 2
		s.askAsync(ctx, done, func() func() { return s.describe(ctx, t) })
		s.askAsync(ctx, done, func() func() { return s.confirm(ctx, t, &confirmed) })
	}
	for _, address := range s.bootstrap {
		ask(address)
	}
	for underWay > 0 {
		select {
		case note := <-done:
			underWay--
			note()
			for _, t := range slices.Clone(heard) {
				answered = answered || t.node != nil
				for _, n := range t.known.GetNodes() {
					if n.Address != "" {
						ask(n.Address)
					}
				}
			}
			if confirmed && !slices.ContainsFunc(heard, func(t *nodeReport) bool { return t.node == nil && t.err == nil }) {
				return heard
			}
		case <-late.C:
			if left := time.Until(begun.Add(s.timeout)); !answered && left > 0 {
				// No node has answered yet. The link may be slow, so wait on, up to s.timeout.
				late.Reset(min(left, surveyPause))
				continue
			}
			return heard
		case <-ctx.Done():
			return heard
		}
	}
	return heard
}

// askAsync runs ask in a new goroutine. ask makes a request, and returns a closure that stores the
// answer. The closure is sent to done and runs on collect's goroutine, so the reports need no lock.
func (s *survey) askAsync(ctx context.Context, done chan<- func(), ask func() func()) {
	go func() {
		note := ask()
		select {
		case done <- note:
		case <-ctx.Done():
		}
	}()
}

// describe asks a node for its own state, and for its metadata. It returns a function that stores
// the answers, or the error, in t.
func (s *survey) describe(ctx context.Context, t *nodeReport) func() {
	r, err := s.inquiry.ask(ctx, t.address, api.NewRequest(&api.DescribeNodeRequest{}))
	if err != nil {
		return func() { t.err = err }
	}
	m, err := s.inquiry.ask(ctx, t.address, api.NewRequest(&api.MetadataRequest{}))
	if err != nil {
		return func() { t.err = err }
	}
	return func() { t.node, t.known = r.GetDescribeNode(), m.GetMetadata() }
}

// confirm asks a node for metadata that a majority of the meta group has confirmed. On success, the
// returned function stores the metadata in t, and sets *anywhere to record that at least one node
// has returned such metadata.
func (s *survey) confirm(ctx context.Context, t *nodeReport, anywhere *bool) func() {
	r, err := s.inquiry.ask(ctx, t.address, api.NewRequest(&api.MetadataRequest{Linearizable: true}))
	return func() {
		if err == nil {
			t.confirmed, *anywhere = r.GetMetadata(), true
		}
	}
}

// noAnswerInTime is the reason for a node that was asked and has not answered.
const noAnswerInTime = "no answer in time"

// reason returns a node's error in short form, without the advice after the first semicolon.
func reason(err *api.Error) string {
	why, _, _ := strings.Cut(err.GetMessage(), "; ")
	return cmp.Or(why, noAnswerInTime)
}
