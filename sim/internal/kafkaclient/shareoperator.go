package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/shares"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// NewOperator returns a client that reads the group's lag. If the plan says so, it also resets and deletes shares.
func (g *ShareGroup) NewOperator(c Config) *Client {
	return &Client{config: c, launch: func(p *process) application {
		p.floors[kmsg.DescribeShareGroupOffsets] = 1 // for the lag
		return &shareOperator{g.coordinator(p), g}
	}}
}

type shareOperator struct {
	*coordinator
	group *ShareGroup
}

func (o *shareOperator) step() {
	switch g := o.group; {
	case o.Run.Healed():
		o.Done()
	case !g.isServed():
		o.rest()
	case o.address == "":
		o.find(func() { o.after(o.backoff, o.step) })
	case g.Resets && o.random.Chance(1, 3):
		g.stoppedUntil = o.Run.World.Agenda.Now() + 6*shareStep
		o.after(o.drawMillis(50, 300), o.change) // so it races with the members that leave and return
	default:
		o.describe(func(bool) { o.rest() })
	}
}

// rest pauses for longer in a long plan, because each reset repeats work.
func (o *shareOperator) rest() {
	o.after(o.drawMillis(50, 200+min(int64(o.Run.Plan.Safety)/8, 3_000)), o.step)
}

// describe reads all shares. done learns whether each has been judged.
func (o *shareOperator) describe(done func(all bool)) {
	asked := o.all()
	judges := mapped(asked, func(p place) func(api.Offset, int64) { return o.group.In(p).Describing() })
	q := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: o.name, Topics: nest(asked, func(name string, list []int32) kmsg.DescribeShareGroupOffsetsRequestGroupTopic {
			return kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: list}
		}, justNumber),
	}}}
	c := o.connTo(o.address, o.purpose)
	ask(c, q, func(a *kmsg.DescribeShareGroupOffsetsResponse) {
		g := kmsg.DescribeShareGroupOffsetsResponseGroup{ErrorCode: int16(networkException)}
		if a != nil {
			g = only(c, a.Groups)
		}
		if !o.succeeded(kmsg.DescribeShareGroupOffsets, g.ErrorCode) {
			done(false)
			return
		}
		type entry = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
		open := func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) (string, []entry) {
			return t.Topic, t.Partitions
		}
		all := true
		for i, p := range match(c, asked, g.Topics, open, func(p entry) int32 { return p.Partition }) {
			if all = all && p.ErrorCode == 0; o.succeeded(kmsg.DescribeShareGroupOffsets, p.ErrorCode) {
				judges[i](api.Offset(p.StartOffset), p.Lag)
			}
		}
		done(all)
	})
}

var operatorErrors = slices.Concat(coordinatorErrors, leaderErrors, []code{nonEmptyGroup, groupIDNotFound})

func (o *shareOperator) succeeded(key kmsg.Key, e int16) bool {
	if e != 0 {
		o.expect(key, code(e), operatorErrors)
		o.address = ""
	}
	return e == 0
}

// change resets a few shares, deletes those of a topic, or deletes the group.
func (o *shareOperator) change() {
	topic := pick(o.random, o.topics)
	list, starts := o.Run.PartitionsOf(topic), map[place]api.Offset{}
	var q kmsg.Request
	// A deletion that is held up would also reach partitions that are added meanwhile, and the history could not name those.
	w := &o.Run.Plan.Workload
	complete := len(o.Run.PartitionsOf(w.Topic)) >= w.Partitions+w.Added
	switch draw := o.random.Below(6); {
	case draw == 0 && complete:
		list, q = o.all(), &kmsg.DeleteGroupsRequest{Groups: []string{o.name}}
	case draw == 1 && complete:
		q = &kmsg.DeleteShareGroupOffsetsRequest{GroupID: o.name, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
	default:
		list = slices.DeleteFunc(list, func(place) bool { return o.random.Chance(1, 3) })
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for _, p := range list {
			starts[p] = max(o.Run.Oracle.LogEnd(o.Run.GroupOf(p))-api.Offset(o.random.Below(40)), 0)
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(p.Number), StartOffset: int64(starts[p])})
		}
		q = &kmsg.AlterShareGroupOffsetsRequest{GroupID: o.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{t}}
	}
	ends := mapped(list, func(p place) func(code) {
		if to, moves := starts[p]; moves {
			return o.beginReset(p, to)
		}
		return o.beginReset(p, shares.None)
	})
	c := o.connTo(o.address, o.purpose)
	ask(c, q, func(a kmsg.Response) {
		e := changeError(c, a)
		o.succeeded(kmsg.Key(q.Key()), e)
		for _, end := range ends {
			end(code(e))
		}
		o.rest()
	})
}

func (o *shareOperator) beginReset(p place, to api.Offset) (end func(code)) {
	op, confirmed := o.history.invokeOn(p, histories.Call{Op: histories.ResetShare, Group: o.name}), o.group.In(p).Resetting(to)
	return func(e code) {
		switch e {
		case none:
			o.history.ok(op, histories.Answer{})
			confirmed()
		case nonEmptyGroup:
			o.history.fail(op, api.Code_GROUP_NOT_EMPTY)
			o.group.In(p).ResetRefused(to)
		default:
			o.history.info(op, e.recorded())
		}
	}
}

// changeError returns the first error in the answer to a change.
func changeError(c *conn, r kmsg.Response) (e int16) {
	switch a := r.(type) {
	case *kmsg.DeleteGroupsResponse:
		return only(c, a.Groups).ErrorCode
	case *kmsg.DeleteShareGroupOffsetsResponse:
		for _, t := range a.Topics {
			e = cmp.Or(e, t.ErrorCode)
		}
		return cmp.Or(a.ErrorCode, e)
	case *kmsg.AlterShareGroupOffsetsResponse:
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				e = cmp.Or(e, p.ErrorCode)
			}
		}
		return cmp.Or(a.ErrorCode, e)
	}
	return int16(networkException)
}

// check reads the shares until it has got all of them.
func (o *shareOperator) check(done func()) {
	again := func() { o.after(o.backoff, func() { o.check(done) }) }
	switch {
	case !o.group.isServed() || o.Run.Plan.Unrestricted:
		done()
	case o.address == "":
		o.find(again)
	default:
		o.timeout = 5 * env.Second // the coordinator asks each partition
		o.describe(func(all bool) {
			if all {
				done()
			} else {
				again()
			}
		})
	}
}

func (o *shareOperator) crashed() {}

func (o *shareOperator) missing() testbed.Unmet {
	return testbed.NotYet(oracle.About(oracle.Clients), "it asks for the shares of group %q", o.name)
}
