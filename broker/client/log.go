package client

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// logbook writes the lines of Config.Logger. A nil logbook writes nothing.
type logbook struct {
	to      *slog.Logger
	trouble func(env.Endpoint) (why string, lasting bool)
	// lines writes the lines in the background, so that a slow log does not hold up the client.
	lines serial

	mu sync.Mutex
	// nodes has the nodes that could not be reached, now or earlier; at most maxOutages.
	nodes map[env.Endpoint]*outage
	// cluster tracks an outage of all nodes at once.
	cluster outage
	// silent is when the first request went unanswered since the last answer from any node; zero if
	// none did.
	silent time.Time
	// full rate-limits the warning that the produce buffer is full.
	full reminder
}

// outage is a period in which a node, or the whole cluster, cannot be reached.
type outage struct {
	// since is when the outage was noticed. It is zero if the outage is over or was not logged.
	since time.Time
	reminder
}

// reminder limits how often a line is written. next is the earliest time for the next line.
type reminder struct{ next time.Time }

const (
	remindEvery = 5 * time.Minute
	maxOutages  = 1024
	// silence is the time without any answer after which the client logs an outage of the cluster.
	// An election takes less time.
	silence = 3 * time.Second
)

// isDue reports whether a rate-limited log message may be written now. If so, it suppresses the
// message for the next remindEvery.
func (r *reminder) isDue(now time.Time) bool {
	if now.Before(r.next) {
		return false
	}
	r.next = now.Add(remindEvery)
	return true
}

func newLogbook(to *slog.Logger, trouble func(env.Endpoint) (string, bool)) *logbook {
	if to == nil {
		return nil
	}
	return &logbook{to: to, trouble: trouble, nodes: map[env.Endpoint]*outage{}}
}

func (l *logbook) write(level slog.Level, text string, args ...any) {
	if l.to.Enabled(context.Background(), level) {
		l.lines.run(func() { l.to.Log(context.Background(), level, text, args...) })
	}
}

// wait returns when all lines are written, or ctx ends.
func (l *logbook) wait(ctx context.Context) {
	if l != nil {
		l.lines.wait(ctx)
	}
}

// unreachable logs that no connection to a node could be made. If the cause is unknown, the client
// has not tried to connect, and nothing is logged.
func (l *logbook) unreachable(node env.Endpoint) {
	if l == nil {
		return
	}
	why, _ := l.trouble(node)
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.nodes[node]
	if o == nil {
		if len(l.nodes) >= maxOutages {
			clear(l.nodes)
		}
		o = &outage{}
		l.nodes[node] = o
	}
	if now := time.Now(); why != "" && o.since.IsZero() && o.isDue(now) {
		o.since = now
		l.write(slog.LevelWarn, "a node cannot be reached", "who", string(node), "why", why)
	}
}

// unanswered is called when a node did not answer a request. If no node has answered for some time,
// it logs an outage of the cluster.
func (l *logbook) unanswered() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.silent.IsZero() {
		l.silent = now
	}
	if now.Sub(l.silent) >= silence && l.cluster.isDue(now) {
		l.cluster.since = l.silent
		l.write(slog.LevelWarn, "no node answers", "since", l.silent)
	}
}

// answered is called when a node has answered. This ends the outage of the node and the outage of
// the cluster.
func (l *logbook) answered(node env.Endpoint) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silent = time.Time{}
	l.end(l.nodes[node], "a node is reached again", "who", string(node))
	l.end(&l.cluster, "nodes answer again")
}

func (l *logbook) end(o *outage, text string, args ...any) {
	if o != nil && !o.since.IsZero() {
		l.write(slog.LevelInfo, text, append(args, "after", time.Since(o.since).Round(time.Millisecond))...)
		o.since = time.Time{}
	}
}

// isFull logs that calls of Produce wait, because the buffer is full.
func (l *logbook) isFull(bytes int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full.isDue(time.Now()) {
		l.write(slog.LevelWarn, "the buffer is full, so produces wait", "bytes", bytes)
	}
}

// logFailedRequest logs a request if it failed. The client may try it again.
func (l *logbook) logFailedRequest(e RequestEvent) {
	if l != nil && e.Code != CodeOK {
		l.write(slog.LevelDebug, "a request failed", "who", e.Node, "request", e.Request, "code", e.Code)
	}
}

// logPartitions logs a change of the partitions that a member of a group owns.
func (l *logbook) logPartitions(level slog.Level, text, group string, list []core.TopicPartition) {
	if l != nil && len(list) > 0 {
		l.write(level, text, "group", group, "partitions", partitionNames(list))
	}
}

// assigned logs the partitions that a member of a group got.
func (l *logbook) assigned(group string, given []core.AssignedPartition) {
	var list []core.TopicPartition
	for _, p := range given {
		list = append(list, p.TopicPartition)
	}
	l.logPartitions(slog.LevelInfo, "a member got partitions", group, list)
}

// partitionNames names the first ten partitions, and says how many more there are.
func partitionNames(list []core.TopicPartition) string {
	const most = 10
	var names []string
	for _, p := range list[:min(most, len(list))] {
		names = append(names, fmt.Sprintf("%s/%d", p.Topic, p.Partition))
	}
	if more := len(list) - most; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, " ")
}
