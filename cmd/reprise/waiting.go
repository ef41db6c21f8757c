package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/rpc"
)

// explainAfter is how long a command waits before it looks for an outage to tell the user about.
const explainAfter = 2 * time.Second

// explanation holds the result of the background check that a slow command starts. view stays nil
// unless a raft group has no majority or no leader. Methods may be called on a nil *explanation.
type explanation struct {
	known chan struct{} // closed when view is set
	view  *clusterView
}

// explain tells the user once why a slow command may be waiting, for example because nodes do not
// answer. It says nothing if the cluster works. The caller must call the returned function in the
// end.
func (c *connection) explain(ctx context.Context, credentials rpc.Credentials) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	o := &explanation{known: make(chan struct{})}
	c.outlook = o
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-ctx.Done():
			return
		case <-time.After(explainAfter):
		}
		v, why := c.missingMajority(ctx, credentials)
		if v != nil {
			o.view = v
			close(o.known)
		}
		if why != "" && c.says != nil {
			fmt.Fprintf(c.says(), "still waiting, as --timeout %v allows; this may be why: %s; see cluster status\n", c.timeout, why)
		}
	}()
	return func() { cancel(); <-ended }
}

// missingMajority looks for a reason why the cluster cannot serve everything: no node answers, raft
// groups have no majority, or disks are slow. If it finds no reason, why is "".
func (c *connection) missingMajority(ctx context.Context, credentials rpc.Credentials) (v *clusterView, why string) {
	s := &survey{inquiry: newInquiry(credentials), bootstrap: c.bootstrap, timeout: surveyTime}
	defer s.inquiry.close()
	v, err := s.view(ctx)
	switch {
	case noAnswer(err):
		return nil, err.Error()
	case err != nil:
		return nil, ""
	case v.State != noMajority:
		return nil, strings.Join(v.diskProblems, "; ")
	}
	return v, strings.Join(v.blocking, "; ")
}

// describeMissing describes an outage for the user, as missingMajority finds it. It returns "" if
// there is none.
func (c *connection) describeMissing(ctx context.Context) string {
	credentials, err := c.check()
	if err != nil {
		return ""
	}
	_, why := c.missingMajority(ctx, credentials)
	return why
}

// untilLacking returns a context that ends if the partition turns out to have no majority. A
// request to such a partition would wait in vain.
func (o *explanation) untilLacking(ctx context.Context, topic string, partition int32) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if o != nil {
		go func() {
			select {
			case <-o.known:
				if o.view.lacksMajority(topic, partition) {
					cancel()
				}
			case <-ctx.Done():
			}
		}()
	}
	return ctx, cancel
}

// lacksMajority reports whether a partition has no leader because too few of its replicas answer.
func (v *clusterView) lacksMajority(topic string, partition int32) bool {
	for _, p := range v.Partitions {
		if p.Topic == topic && p.Partition == partition {
			return p.State == noMajority
		}
	}
	return false
}
