package clients

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/internal/promises"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// scanner is an application that reads topics with one core.Reader after another. It shares the core
// of a client of the workload, and so the faults of that client.
//
// It draws where each reader begins, what it reads, how it is polled, and when it is closed. The
// reader that is open at the heal must catch up with the log.
type scanner struct {
	*Clients
	host   *Client
	client *core.Client
	random *prng.Stream
	// reader is nil between two readers, and when the scanner is done.
	reader *promises.Reader
}

// Bounds of a scanner's times. Pauses fill the reader's buffer, and let retention overtake it.
const (
	maxReaderAge = 200 * env.Second
	maxPollPause = 20 * env.Second
	maxPollWait  = env.Second
	// healedWait is how long a poll waits after the heal.
	healedWait = 100 * env.Millisecond
)

// startScanner starts a scanner on a client's new core.
func (w *worker) startScanner(client *core.Client) {
	seed := prng.Hash(w.clients.run.Plan.Seed, prng.HashString("scanner"), prng.HashString(w.Name()), w.Host.Life())
	w.scanner = &scanner{Clients: w.clients, host: w.Client, client: client, random: prng.New(seed)}
	w.scanner.open()
}

// open makes the next reader.
func (s *scanner) open() {
	if s.run.Healed() {
		return
	}
	request := s.drawRequest()
	var r *promises.Reader
	if request.Start.From == core.StartOffset && request.Partitions != nil {
		request.UntilEnd = false
		r = s.promises.ReadPartition(s.host.Host.Name, core.PartitionRequest{
			Topic: request.Topic, Partition: request.Partitions[0],
			Offset: api.Offset(request.Start.Value), BufferedBytes: request.BufferedBytes,
		})
	} else {
		r = s.promises.Read(s.host.Host.Name, request)
	}
	s.reader = r
	age := runner.DrawTime(s.random, maxReaderAge)
	if s.run.Plan.Habits.Restless {
		age /= 100
	}
	if !request.UntilEnd && age < s.untilHeal() {
		s.client.After(age, func() {
			if s.reader == r && !s.run.Healed() {
				s.close()
			}
		})
	}
	s.poll(r)
}

// close ends the present reader. A reader of one partition is only left alone, because it needs no
// Close.
func (s *scanner) close() {
	if s.reader.Single {
		s.reader.StopPoll()
	} else {
		s.reader.Close()
	}
	s.reader = nil
	s.client.After(runner.DrawTime(s.random, maxPollWait), s.open)
}

func (s *scanner) drawRequest() core.ReadRequest {
	w, random := &s.run.Plan.Workload, s.random
	q := core.ReadRequest{Topic: w.Topic, UntilEnd: random.Chance(1, 4), BufferedBytes: 1 << random.Below(22)}
	partitions := int64(w.Partitions)
	if own := w.OwnTopics(); random.Chance(1, 4) {
		q.Topic, q.UntilEnd, partitions = own[random.Below(int64(len(own)))], false, 1
	}
	some := api.Partition(random.Below(partitions))
	if random.Chance(1, 2) {
		q.Partitions = []api.Partition{some}
	}
	switch q.Start.From = core.StartKind(random.Below(int64(core.StartLast) + 1)); q.Start.From {
	case core.StartOffset:
		start, end := s.cluster.LogBounds(some)
		q.Start.Value = random.Below(int64(end) + 10)
		if s.run.Plan.Habits.Restless && random.Chance(2, 3) { // deleted, or the next to be
			q.Start.Value = random.Below(int64(start) + 1)
		}
	case core.StartTime:
		q.Start.Value = s.promises.Wall(s.host.Host.Name) + 1_000 - random.Below(20_000)
	case core.StartLast:
		q.Start.Value = 1 + random.Below(200)
	}
	return q
}

// poll polls a reader, unless it was closed. Some polls are stopped before their time.
func (s *scanner) poll(r *promises.Reader) {
	if s.reader != r {
		return
	}
	most, wait := 0, healedWait
	if !s.run.Healed() {
		most, wait = int(s.random.Below(1<<s.random.Below(10))), runner.DrawTime(s.random, maxPollWait)
	}
	r.Poll(most, wait, func(result core.ReadResult) {
		switch {
		case s.reader != r:
		case result.End, result.Err != nil && r.Single, s.run.Healed() && s.isProducingDone() && r.Behind() == "":
			s.close()
		default:
			s.client.After(s.pause(), func() { s.poll(r) })
		}
	})
	if s.random.Chance(1, 8) {
		s.client.After(runner.DrawTime(s.random, wait), r.StopPoll)
	}
}

// pause draws the time between two polls. It ends with the faults.
func (s *scanner) pause() env.Time {
	most := maxPollWait
	if s.random.Chance(1, 16) {
		most = maxPollPause
	}
	return min(runner.DrawTime(s.random, most), s.untilHeal())
}

func (s *scanner) untilHeal() env.Time {
	return max(0, s.run.At(s.run.Plan.Safety)-s.run.World.Agenda.Now())
}

// AwaitRest lets the scanners catch up, and then checks that nodes and clients come to rest. Call it
// when the cluster has recovered and all other clients are done. nodes returns the running nodes.
func (c *Clients) AwaitRest(nodes func() map[env.Endpoint]promises.Holder) {
	var late *worker
	done := c.run.Until(c.run.Liveness(), func() bool {
		i := slices.IndexFunc(c.workers, func(one *worker) bool { return one.scanner != nil && one.scanner.reader != nil })
		if i >= 0 {
			late = c.workers[i]
		}
		return i < 0
	})
	if !done && !c.run.Over() {
		c.run.FailAbout(promises.Misread, oracle.About().On(late.Host.Name), "%s: %d ms after all was well, %s",
			late.Host.Name, c.run.LivenessMillis(), cmp.Or(late.scanner.reader.Behind(), "a poll of a reader does not end"))
	}
	c.promises.CheckRead()
	c.promises.AwaitRest(nodes)
}
