package appjudge

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// Circumstances has what a run knows beside its account. Its times are those of the world's agenda, and its lists
// are in the order of time.
type Circumstances struct {
	// Ready is when the cluster was ready. A story counts from there.
	Ready env.Time
	// QuietTime is how long the user lets the program pause.
	QuietTime env.Time
	Faults    []Fault
	// Obstacles has the times in which the program could not work, for example for lack of a leader.
	Obstacles []Obstacle
	Glimpses  []Glimpse
}

// Fault is a fault that has struck.
type Fault struct {
	Name, Target string
	From, To     env.Time
	// Mild: one node is down. Its connections are closed, so no client has to wait for a timeout.
	Mild bool
}

// Obstacle is a time in which the program could not work.
type Obstacle struct{ From, To env.Time }

// Glimpse is what an instance under test had last sent and logged at some time.
type Glimpse struct {
	At       env.Time
	Of       *applog.Instance
	Requests []Request
	Lines    []string
}

// isJoining reports whether the instance was waiting for a rebalance of the classic protocol to end.
func (g *Glimpse) isJoining() bool {
	sentAt := func(name string) env.Time {
		i := slices.IndexFunc(g.Requests, func(q Request) bool { return q.Name == name })
		if i < 0 {
			return 0
		}
		return g.Requests[i].At
	}
	return sentAt("JoinGroup") > sentAt("SyncGroup")
}

// Request is a kind of request, and when it was last sent.
type Request struct {
	Name string
	At   env.Time
}

// unhindered returns the spans without a fault or an obstacle that have at least some length.
func (c *Circumstances) unhindered(end, least env.Time) (free []span) {
	hindered := []span{{end, end}}
	for _, o := range c.Obstacles {
		hindered = append(hindered, span{o.From, o.To})
	}
	for _, f := range c.Faults {
		if f.Mild {
			hindered = append(hindered, span{f.From, f.From})
		} else {
			// A client that doubles its backoff may sleep for as long again as the fault has lasted.
			hindered = append(hindered, span{f.From, f.To + min(f.To-f.From, maxBackoff)})
		}
	}
	slices.SortStableFunc(hindered, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	from := c.Ready
	for _, h := range hindered {
		if h.from-from >= least {
			free = append(free, span{from, h.from})
		}
		from = max(from, h.to)
	}
	return free
}

// glimpse returns the last glimpse of a process in a span, or nil.
func (c *Circumstances) glimpse(process string, within span) *Glimpse {
	for i, g := range slices.Backward(c.Glimpses) {
		if g.Of.Process == process && g.At >= within.from && g.At <= within.to {
			return &c.Glimpses[i]
		}
	}
	return nil
}

func (c *Circumstances) describeGlimpse(g *Glimpse) []string {
	const maxRequests = 6
	requests := slices.Clone(g.Requests)
	slices.SortStableFunc(requests, func(a, b Request) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Name, b.Name))
	})
	var texts []string
	for _, q := range requests[:min(len(requests), maxRequests)] {
		texts = append(texts, q.Name+" at "+c.clock(q.At))
	}
	lines := []string{fmt.Sprintf("Its last requests as of %s: %s", c.clock(g.At), list(texts))}
	return append(lines, lastOutput(g.Of.Process, g.Lines)...)
}

// lastFault returns the last fault that has begun by some time, or nil.
func (c *Circumstances) lastFault(at env.Time) *Fault {
	for i, f := range slices.Backward(c.Faults) {
		if f.From <= at {
			return &c.Faults[i]
		}
	}
	return nil
}

func (c *Circumstances) faultLine(f Fault) string {
	return c.line(f.From, fmt.Sprintf("FAULT %s: %s", f.Target, f.Name))
}

func (c *Circumstances) line(at env.Time, text string) string {
	return fmt.Sprintf("%9s  %s", c.clock(at), text)
}

func (c *Circumstances) clock(at env.Time) string {
	tenths := (at - c.Ready) / (env.Second / 10)
	return fmt.Sprintf("%d.%d s", tenths/10, tenths%10)
}

func lastOutput(process string, logged []string) []string {
	if len(logged) == 0 {
		return []string{process + " has logged nothing since it started."}
	}
	lines := []string{"The last output of " + process + ":"}
	for _, line := range logged {
		lines = append(lines, "    "+line)
	}
	return lines
}

// Exit is the end of a command with an error, after a fault. Nobody has killed it, or asked it to stop.
type Exit struct {
	At      env.Time
	Process string
	// Status is a text such as "exit status 1".
	Status string
	// Crash: the program did not choose to exit. It died of a signal, a panic or an uncaught exception.
	Crash bool
	// Lines is the end of its output.
	Lines []string
}

// Exits returns a warning if a command has crashed, and a note if one has chosen to exit with an error. To exit and
// be restarted is a correct answer to an error that a client cannot get over.
func Exits(exits []Exit, c Circumstances) (findings []Finding) {
	for _, crash := range []bool{true, false} {
		alike := slices.DeleteFunc(slices.Clone(exits), func(x Exit) bool { return x.Crash != crash })
		if len(alike) == 0 {
			continue
		}
		x := alike[0]
		f := Finding{Name: ErrorExit, Note: true, Message: x.Process + " exited with an error, and was restarted"}
		if crash {
			f = Finding{
				Name: Crashed, Warning: true, Message: x.Process + " crashed, and was restarted",
				Cause: "crash: the process died of an uncaught exception, a panic or a signal",
				Fix:   "handle the error; if a restart is the right answer, log the error and exit with a status other than 0",
			}
		}
		if len(alike) > 1 {
			f.Message += fmt.Sprintf(" (and %d more)", len(alike)-1)
		}
		// The last fault may have hit a peer, and an earlier one this process.
		hitsOther := func(f Fault) bool { return f.Target != x.Process }
		own := Circumstances{Faults: slices.DeleteFunc(slices.Clone(c.Faults), hitsOther)}
		for _, fault := range []*Fault{own.lastFault(x.At), c.lastFault(x.At)} {
			if fault != nil {
				f.Story = slices.Compact(append(f.Story, c.faultLine(*fault)))
			}
		}
		f.Story = append(f.Story, c.line(x.At, x.Process+" ends with "+x.Status))
		f.Story = append(f.Story, lastOutput(x.Process, x.Lines)...)
		findings = append(findings, f)
	}
	return findings
}
