// Package eventlog writes what a node reports in its trace as lines of a log. Real nodes and the
// simulator's 'replay --log' use it.
//
// This package is not a stable API.
package eventlog

import (
	"context"
	"log/slog"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/trace"
)

var levels = map[trace.Level]slog.Level{
	trace.Mark:  slog.LevelDebug,
	trace.Info:  slog.LevelInfo,
	trace.Warn:  slog.LevelWarn,
	trace.Fatal: slog.LevelError,
}

// levelOf returns the log level of an event. "became leader" is lowered to debug for partitions,
// because a node can have thousands of them. A separate log line gives the number of elections.
func levelOf(e trace.Event) slog.Level {
	if e.Name == "became leader" && e.Group != api.MetaGroup {
		return slog.LevelDebug
	}
	return levels[e.Level]
}

// New returns a sink that writes events as log lines, without empty attributes.
func New(log *slog.Logger) trace.Sink {
	return func(e trace.Event) {
		level := levelOf(e)
		if !log.Enabled(context.Background(), level) {
			return
		}
		var attrs []slog.Attr
		if e.Group != api.MetaGroup || e.Replica != 0 {
			attrs = append(attrs, slog.Uint64("group", uint64(e.Group)))
		}
		if e.Partition != "" {
			attrs = append(attrs, slog.String("partition", e.Partition))
		}
		if e.Replica != 0 {
			attrs = append(attrs, slog.Uint64("replica", uint64(e.Replica)))
		}
		if e.Term != 0 {
			attrs = append(attrs, slog.Uint64("term", uint64(e.Term)))
		}
		if e.Index != 0 {
			attrs = append(attrs, slog.Uint64("index", uint64(e.Index)))
		}
		if e.File != "" {
			attrs = append(attrs, slog.String("file", e.File), slog.Int64("bytes", e.Bytes))
		}
		if e.Detail != "" {
			attrs = append(attrs, slog.String("detail", e.Detail))
		}
		log.LogAttrs(context.Background(), level, e.Name, attrs...)
	}
}
