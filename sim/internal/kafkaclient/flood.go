package kafkaclient

import (
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// floodBatches is what fits into the usual max.request.size of 1 MB, at the scale of an overload.
const floodBatches = 2

// NewFlooder returns a producer of a plan.Overload. It begins operations only while the load lasts.
func NewFlooder(c Config, ops []workloads.Op, lasts func() bool) *Client {
	return &Client{config: c, launch: func(p *process) application {
		f := &flooder{producer: newProducer(newRouter(p, plan.FloodTopic)), left: &ops, lasts: lasts}
		f.alarm.Do, f.maxBatches = f.step, floodBatches
		return f
	}}
}

type flooder struct {
	*producer
	// left are the operations that no process of the client has begun.
	left    *[]workloads.Op
	lasts   func() bool
	running int
	alarm   timers.Timer
}

func (f *flooder) step() {
	for len(*f.left) > 0 && f.lasts() && f.running < f.Run.Plan.Overload.Window {
		op := &(*f.left)[0]
		if pause := env.Time(op.At - f.Run.Now()); pause > 0 {
			f.timers.Set(&f.alarm, f.clock.Now()+pause)
			return
		}
		*f.left, f.running = (*f.left)[1:], f.running+1
		f.produce(op, func() {
			f.running--
			f.timers.Set(&f.alarm, f.clock.Now())
		})
	}
	if f.running == 0 {
		f.Done()
	}
}

func (f *flooder) check(done func()) { done() }
func (f *flooder) crashed()          { f.running = 0 }

func (f *flooder) missing() testbed.Unmet {
	return testbed.NotYet(oracle.About(oracle.Clients), "%d of its batches are not acknowledged", f.running)
}
