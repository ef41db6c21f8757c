package simtest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Probe is a liveness probe, as in Kubernetes, and has the same defaults. A process that fails it gets SIGTERM,
// then SIGKILL after Command.StopTime, and starts again.
//
// After each start, failures count only from the first success on, or once Command.StartTime has passed. They never
// count while a fault pauses the process.
type Probe struct {
	// URL is an HTTP or HTTPS address on this machine. A status from 200 to 399 is a success. With "", there is no probe.
	URL string
	// Period is the time between two requests, at least 100 ms (10 s).
	Period time.Duration
	// Timeout is how long the process may take to answer, at most 30 s (1 s).
	Timeout time.Duration
	// Failures is the number of failures in a row that restart the process (3). They must fit into 90 s.
	Failures int
}

// Limits of a Probe. Settle has to outlast its failures.
const (
	minProbePeriod  = 100 * time.Millisecond
	maxProbeTimeout = 30 * time.Second
	maxProbeTime    = 90 * time.Second
)

// Check returns an error if the probe cannot be used.
func (p Probe) Check() error {
	p = p.withDefaults()
	switch {
	case p.Period < minProbePeriod || p.Period > maxProbeTime:
		return fmt.Errorf("the liveness period is %v; from %v to %v are possible", p.Period, minProbePeriod, maxProbeTime)
	case p.Timeout < time.Millisecond || p.Timeout > maxProbeTimeout:
		return fmt.Errorf("the liveness timeout is %v; from 1ms to %v are possible", p.Timeout, maxProbeTimeout)
	}
	most := int(maxProbeTime / max(p.Period, p.Timeout))
	if p.Failures < 1 || p.Failures > most {
		return fmt.Errorf("the number of liveness failures is %d; from 1 to %d are possible, because they must fit into %v",
			p.Failures, most, maxProbeTime)
	}
	if p.URL == "" {
		return nil
	}
	u, err := url.Parse(p.URL)
	isLocal := err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
	if !isLocal || u.Scheme != "http" && u.Scheme != "https" {
		return fmt.Errorf("the liveness URL is %.200q; give an HTTP address on this machine, such as %s",
			p.URL, "http://localhost:8080/health")
	}
	return nil
}

func (p Probe) withDefaults() Probe {
	p.Period = cmp.Or(p.Period, 10*time.Second)
	p.Timeout = cmp.Or(p.Timeout, time.Second)
	p.Failures = cmp.Or(p.Failures, 3)
	return p
}

// ask sends one request. Like the kubelet, it checks no certificate, and uses a new connection and no proxy.
func (p Probe) ask(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL, nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %v", p.Timeout)
	}
	if err != nil {
		return err
	}
	response.Body.Close()
	if response.StatusCode < http.StatusOK || response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return nil
}

// prober probes one instance. Only the world's goroutine may use it.
type prober struct {
	x  *executable
	in *instance
	// grace is what is left of the time to start, and 0 from the first success on.
	grace env.Time
	// failures counts the latest requests that have failed.
	failures int
	// aliveAt is when the last successful request was sent, or 0.
	aliveAt env.Time
	// restarts: the probe has asked the instance to stop.
	restarts bool
}

// startProbe is called when the process of an instance has started.
func (x *executable) startProbe(in *instance) {
	if x.Liveness.URL != "" {
		in.prober = &prober{x: x, in: in, grace: env.Time(x.StartTime)}
		in.prober.send()
	}
}

// send sends a request, and schedules the next one when that has ended.
func (p *prober) send() {
	in, r := p.in, p.in.run
	if in.ctx.Err() != nil || isClosed(r.scheduler.over) {
		return
	}
	period := env.Time(p.x.Liveness.Period)
	if p.grace > 0 {
		period = min(period, env.Second) // as with a startup probe
	}
	if in.pauses > 0 {
		r.World.Agenda.After(period, p.send)
		return
	}
	sentAt := r.worldTime()
	go func() {
		err := p.x.Liveness.ask(in.ctx)
		in.unlessDown(func() {
			took := r.since(sentAt)
			wasPaused := in.pauses > 0 || in.process.hitAt > sentAt
			if in.ctx.Err() == nil && !wasPaused {
				p.answered(err, sentAt, max(period, took))
			}
			r.World.Agenda.After(max(period-took, 0), p.send)
		})
	}()
}

// answered handles the result of a request, which has used up some time.
func (p *prober) answered(err error, sentAt, used env.Time) {
	in, r := p.in, p.in.run
	if err == nil {
		if p.aliveAt == 0 {
			r.busyAt = r.worldTime() // the quiet time of a program that has just come up is no sign that it is done
		}
		p.x.wasAlive = true
		p.grace, p.failures, p.aliveAt = 0, 0, sentAt
		return
	}
	if p.grace > 0 {
		p.grace = max(p.grace-used, 0)
		return
	}
	p.failures++
	if p.failures < p.x.Liveness.Failures {
		return
	}
	why := oneLine(err.Error())
	unexplained := in.calm || len(r.faults.struck) == 0
	switch {
	case unexplained && !p.x.wasAlive:
		p.x.fail(fmt.Errorf("has not passed its liveness probe within the start time of %v: GET %s: %s",
			p.x.StartTime, p.x.Liveness.URL, why))
		return
	case unexplained:
		r.remark(appjudge.Finding{
			Name: appjudge.FailedProbe, Warning: true, Stalled: in.account,
			Message: in.process.name + " failed its liveness probe, and no fault explains that",
			Cause:   "its last probe ended with: " + why,
			Fix:     "look at the program's output; on a busy machine, raise the liveness timeout",
		})
	default:
		r.advancedAt = r.worldTime() // the successor gets Settle's full time
	}
	r.LogEventAs(recording.Warned, in.process.name, "gets SIGTERM, because it has failed its liveness probe (%s)", why)
	p.restarts, in.deployed = true, true
	r.judge.Note(in.account, applog.Stopping)
	in.cancel()
}

// awaitsProbe is called when the program seems to be at rest. It reports whether a process has yet to pass its
// probe after that moment. Otherwise a run could end with work that a restart was about to finish.
func (r *run) awaitsProbe() bool {
	if r.watch.restingAt <= r.busyAt {
		r.watch.restingAt = r.worldTime()
	}
	at := slices.IndexFunc(r.processes, func(p *process) bool {
		return !p.stopping && p.latest.prober != nil && p.latest.prober.aliveAt < r.watch.restingAt
	})
	if at >= 0 {
		r.watch.unfinished = r.processes[at].name + " to pass its liveness probe"
	}
	return at >= 0
}
