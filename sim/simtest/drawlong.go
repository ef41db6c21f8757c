package simtest

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

// This file draws the faults that find stalls in real time. A restart clears most stalls, so no kill follows them.
// The last digit of a seed says which of them it has, and its other digits choose among their variants.

const (
	// aMinute outlasts a few retries of a program, and the default session timeout.
	aMinute = time.Minute
	// beyondTimeouts outlasts the default request timeout of each common client. That of librdkafka is 60 s.
	beyondTimeouts = 65 * time.Second
)

// capped fits the length of a long fault into a quarter of the time limit.
func (c *Config) capped(length time.Duration) time.Duration {
	return min(length, (c.TimeLimit / 4).Truncate(time.Millisecond))
}

// drawWithoutKills returns the faults of a seed that leaves its processes alone, or nil for any other seed.
func (c *Config) drawWithoutKills(seed uint64) []Fault {
	switch {
	case !c.RealTime:
	case seed%10 == 5 && c.Faults&(HeavyLoad|LoseProduceAnswer) == HeavyLoad|LoseProduceAnswer:
		return c.drawHeavyLoad(seed)
	case seed%10 == 0 && c.Nodes >= 3: // a smaller cluster does not serve without one of its nodes
		return c.drawAbsence(seed)
	}
	return nil
}

// drawAbsence takes one node away for a minute.
func (c *Config) drawAbsence(seed uint64) []Fault {
	turns := c.allowed([]Fault{
		{Kind: Shutdown, Target: coordinator}, {Kind: Crash, Target: nextProduce},
		{Kind: CutOffNode, Target: coordinator}, {Kind: Shutdown, Target: nextProduce},
		{Kind: Crash, Target: coordinator}, {Kind: CutOffNode, Target: nextProduce},
	})
	if len(turns) == 0 {
		return nil
	}
	f := turns[(seed-1)/10%uint64(len(turns))]
	f.FromWork = true
	f.At = early(c.drawFault(prng.New(seed).Split("absence"), f.Kind).At)
	f.For = c.capped(aMinute)
	return []Fault{f}
}

// drawHeavyLoad breaks connections and moves leaders while a single instance has many produces in flight.
func (c *Config) drawHeavyLoad(seed uint64) []Fault {
	// The second wave waits until the instance has the partitions of its peers.
	const pause, spacing, waves = 4 * time.Second, 1500 * time.Millisecond, 7
	const end = pause + waves*spacing
	s := prng.New(seed).Split("load")
	faults := []Fault{{Kind: SingleInstance}, {Kind: HeavyLoad, For: end}, {Kind: LoseProduceAnswer}}
	for i := range time.Duration(waves - 1) {
		// The first produce of a burst often has one record. The second has others queued behind it, or is a retry.
		lost := Fault{Kind: LoseProduceAnswer, At: pause + i*spacing}
		faults = append(faults, lost, lost)
	}
	length := time.Duration(s.Between(1_000, 3_000)) * time.Millisecond
	faults = append(faults, Fault{Kind: Crash, Target: nextProduce, At: end - spacing, For: length})
	for i := range faults {
		faults[i].FromWork = true
	}
	return c.allowed(faults)
}

func (c *Config) allowed(faults []Fault) []Fault {
	return slices.DeleteFunc(faults, func(f Fault) bool { return c.Faults&f.Kind == 0 })
}

// steadyRequests has the requests that a program sends again and again while it works. Those in one group have
// the same purpose, and a program uses only some of them.
var steadyRequests = [][]kmsg.Key{
	{kmsg.Produce},
	{kmsg.OffsetCommit, kmsg.EndTxn, kmsg.ShareAcknowledge},
	{kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat},
	{kmsg.Fetch, kmsg.ShareFetch},
	{kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit},
}

func isSteadyRequest(f Fault) bool {
	return slices.ContainsFunc(slices.Concat(steadyRequests...), f.isFor)
}

// answerDigits has the last digits of the seeds that draw from the table of answers.
var answerDigits = []uint64{2, 3, 4, 6, 8, 9}

// drawAnswers returns a short fault for each request. The rows of a request take turns, so that 20 seeds
// have the whole table.
func (c *Config) drawAnswers(seed uint64, alone bool) (faults []Fault) {
	digit := slices.Index(answerDigits, seed%10)
	if digit < 0 && !alone {
		return nil
	}
	turn := seed/10*uint64(len(answerDigits)) + uint64(max(digit, 0))
	s := prng.New(seed).Split("answers")
	for i, request := range answers.Requests() {
		rows := c.rowsOf(request, func(answers.Row) bool { return true })
		if len(rows) == 0 {
			continue
		}
		// The requests begin at different rows, or a seed would delay all of them.
		f := faultOf(rows[(turn+uint64(i))%uint64(len(rows))])
		f.For = time.Duration(s.Between(10, 1_000)) * time.Millisecond
		if isSteadyRequest(f) {
			f.FromWork = true
			f.At = c.FaultTime*2/3 + time.Duration(s.Between(1, c.FaultTime.Milliseconds()/3+1))*time.Millisecond
			f.At = f.At.Truncate(time.Millisecond)
		} else {
			// The other requests come at the first start, and later only after a restart or a rebalance.
			f.FromWork = s.Chance(1, 2) || f.holdsMetadataUp()
		}
		faults = append(faults, f)
	}
	return faults
}

// rowsOf returns those rows of a request that the seeds may draw, and that a function selects.
func (c *Config) rowsOf(request kmsg.Key, selects func(answers.Row) bool) []answers.Row {
	return slices.DeleteFunc(answers.Of(request), func(r answers.Row) bool {
		// RefuseProduce gives the denial, so that a user who excludes that kind gets none.
		return c.Faults&effectKinds[r.Effect] == 0 || r == answers.Denial() || c.excludes(r) || !selects(r)
	})
}

// excludes reports whether a row does the same as a kind of fault that the user has left out of a mixture.
func (c *Config) excludes(r answers.Row) bool {
	commits := []kmsg.Key{kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.EndTxn, kmsg.ShareAcknowledge}
	var same Kind
	switch isCommit := slices.Contains(commits, r.Request); {
	case r.Effect == answers.Lost && r.Request == kmsg.Produce:
		same = LoseProduceAnswer
	case r.Effect == answers.Lost && isCommit:
		same = LoseCommitAnswer
	case r.Effect == answers.Refused && isCommit:
		same = RefuseCommit
	}
	isMixture := c.Faults&^requestFaults != 0
	return isMixture && same&^c.Faults != 0
}

// drawLast returns the long faults with which a seed ends in real time. They begin when the others are over.
func (c *Config) drawLast(seed uint64, others []Fault) (faults []Fault) {
	turn := seed / 10
	switch seed % 10 {
	case 4, 5:
		if len(c.Services) > 0 {
			kind := map[uint64]Kind{4: BreakService, 5: HangService}[seed%10]
			faults = []Fault{{Kind: kind, Target: c.Services[turn%uint64(len(c.Services))].Name, For: aMinute}}
		}
	case 6:
		faults = c.drawLongAnswers(turn, beyondTimeouts, func(r answers.Row) bool { return r.Effect == answers.Delayed })
	case 8:
		faults = []Fault{{Kind: RefuseProduce, For: aMinute}}
	case 9:
		lasts := func(r answers.Row) bool { return r.Effect == answers.Refused && r.Error.Lasts }
		faults = c.drawLongAnswers(turn+1, aMinute, lasts)
	}
	var end time.Duration
	for _, f := range others {
		if f.Kind&(requestFaults|ServiceFaults) == 0 {
			end = max(end, f.At+f.For)
		}
	}
	for i, f := range faults {
		faults[i].FromWork = true
		faults[i].At = max(end, c.FaultTime) + time.Second
		faults[i].For = c.capped(f.For)
	}
	return c.allowed(faults)
}

// drawLongAnswers returns a fault for each request of one purpose.
func (c *Config) drawLongAnswers(turn uint64, length time.Duration, selects func(answers.Row) bool) (faults []Fault) {
	// The last group is left out, because it is wasted on a program without transactions.
	groups := uint64(len(steadyRequests) - 1)
	for _, request := range steadyRequests[turn%groups] {
		if rows := c.rowsOf(request, selects); len(rows) > 0 {
			f := faultOf(rows[turn/groups%uint64(len(rows))])
			f.For = length
			faults = append(faults, f)
		}
	}
	return faults
}
