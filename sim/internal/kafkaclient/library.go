package kafkaclient

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/pipeline"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// NewLibrary returns a client that runs a worker or a reader of the pipeline.
func NewLibrary(c Config, app pipeline.Application) *Client {
	return &Client{config: c, launch: func(p *process) application {
		p.history.recorder = nil // the application keeps the history
		p.floors[kmsg.Fetch] = 5 // for the log start
		return &library{process: p, app: app, consumers: make(map[string]*consumer)}
	}}
}

// library implements pipeline.Library.
type library struct {
	*process
	app       pipeline.Application
	consumers map[string]*consumer
}

func (l *library) After(d env.Time, do func()) { l.after(d, do) }

func (l *library) Open(job pipeline.Job, done func(pipeline.Session, pipeline.Outcome)) {
	t := newTransactor(newRouter(l.process, job.Output), job)
	if l.Run.Plan.Habits.SeveralTopics {
		t.topics = append(t.topics, l.Run.Plan.SideTopic())
	}
	t.initialize(func(o pipeline.Outcome) {
		if !o.OK() {
			done(nil, o)
			return
		}
		if job.Input != "" {
			t.input = newSubscriber(l.consumer(job.Input), job)
		}
		done(t, o)
	})
}

func (l *library) Fetch(from histories.GroupOffset, wait env.Time, done func(pipeline.Fetched, pipeline.Outcome)) {
	var records []histories.Record
	at := &cursor{partition: placeOf(from.Topic, int32(from.Partition)), offset: from.Offset, handed: func(got []histories.Record) { records = got }}
	l.consumer(from.Topic).fetch(at, nil, int32(wait/env.Millisecond), func() {
		switch c := code(at.last.ErrorCode); c {
		case none:
			done(pipeline.Fetched{
				Records: records, Next: at.offset, MaybeStale: len(records) == 0,
				Stable: api.Offset(at.last.LastStableOffset), LogStart: api.Offset(at.last.LogStartOffset),
			}, pipeline.Outcome{})
		case offsetOutOfRange:
			done(pipeline.Fetched{Next: at.offset, LogStart: at.offset}, pipeline.Outcome{Code: c.recorded()})
		default:
			done(pipeline.Fetched{}, pipeline.Outcome{Code: c.recorded()})
		}
	})
}

// consumer returns the read_committed consumer of a topic.
func (l *library) consumer(topic string) *consumer {
	if l.consumers[topic] == nil {
		l.consumers[topic] = newConsumer(newRouter(l.process, topic))
		l.consumers[topic].isolation = 1
	}
	return l.consumers[topic]
}

func (l *library) step()             { l.app.Start(l) }
func (l *library) check(done func()) { done() }
func (l *library) crashed()          { l.app.Crashed() }

func (l *library) missing() testbed.Unmet {
	return l.app.Missing().Or(testbed.NotYet(oracle.About(oracle.Clients), "it works for the pipeline"))
}
