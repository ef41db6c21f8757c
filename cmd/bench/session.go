package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

// session is one run of the command.
type session struct {
	flags    *flags
	rows     []row
	columns  []column
	clusters clusters
	table    *table.Table
	log      io.Writer
	begun    time.Time
	failures int
}

func newSession(f *flags, log io.Writer) (s *session, err error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	s = &session{flags: f, log: log, begun: time.Now()}
	if s.rows, err = f.chooseRows(); err != nil {
		return nil, err
	}
	if s.columns, err = f.chooseColumns(); err != nil {
		return nil, err
	}
	s.table = table.New(names(s.columns)...)
	s.table.Compare(string(repriseFranz), string(kafka))
	return s, checkDisk(f.data)
}

// run runs all benchmarks and prints the table of results. A failed measurement does not abort the
// run, because that would throw away the other results, which take minutes to get.
func (s *session) run(ctx context.Context, out io.Writer) (err error) {
	folder, err := os.MkdirTemp(s.flags.data, "reprise-bench-")
	if err != nil {
		return err
	}
	if folder, err = filepath.Abs(folder); err != nil {
		return err
	}
	s.clusters = clusters{folder: folder, running: make(map[string]*cluster.Cluster)}
	defer func() { err = errors.Join(err, s.clusters.close()) }()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	for i, r := range s.rows {
		s.runRow(ctx, r)
		nextRowKeepsThem := i+1 < len(s.rows) && s.rows[i+1].hardware() == r.hardware()
		if r.hasOwnHardware() && !nextRowKeepsThem {
			s.removeClustersOf(ctx, r)
		}
	}
	fmt.Fprintf(out, "Cores: %d. Rounds: %d of %v, after a warm-up of %v. Medians; in brackets %s divided by the column.\n\n",
		runtime.NumCPU(), s.flags.rounds, s.flags.each, s.flags.warmUp, s.columns[0].name)
	if s.failures > 0 {
		err = fmt.Errorf("%d of the measurements failed; the log says why", s.failures)
	}
	return errors.Join(s.table.Print(out), s.writeChart(), err, ctx.Err())
}

func (s *session) writeChart() error {
	if s.flags.chart == "" {
		return nil
	}
	rates := map[string]string{load.Rate: "", load.TransactionRate: "", load.ConsumedRate: ", consumed"}
	return os.WriteFile(s.flags.chart, []byte(s.table.Chart(string(kafka), rates)), 0o666)
}

// prepare starts and warms up the clusters that the benchmarks share.
func (s *session) prepare(ctx context.Context) error {
	for _, c := range s.columns {
		needed := slices.ContainsFunc(s.rows, func(r row) bool {
			return r.sharesClusters() && slices.Contains(r.systems, c.system) && c.obstacle(r) == ""
		})
		if !needed || c.system == floor || s.clusters.of(c) != nil {
			continue
		}
		if err := s.startWarm(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) startWarm(ctx context.Context, c column) error {
	s.logf("%s starts", c.clusterName())
	if err := s.clusters.start(ctx, c); err != nil {
		return fmt.Errorf("start %s: %w", c.clusterName(), err)
	}
	s.logf("%s warms up", c.clusterName())
	if err := s.warmUp(ctx, c); err != nil {
		return fmt.Errorf("warm %s up: %w", c.clusterName(), err)
	}
	return s.clusters.of(c).LimitDisks()
}

// runRow runs one benchmark (a row of the result table) on each system (a column), once per round.
// The systems alternate, and each round starts with a different one, so that drift in the machine's
// speed affects them equally. Then the event loops are profiled, in a turn of their own.
func (s *session) runRow(ctx context.Context, r row) {
	var columns []column
	for _, c := range s.columns {
		c.hardware = r.hardware()
		if ctx.Err() == nil && slices.Contains(r.systems, c.system) && s.prepareRow(ctx, r, c) {
			columns = append(columns, c)
		}
	}
	for round := range s.flags.rounds {
		for i := range columns {
			s.runTurn(ctx, r, columns[(round+i)%len(columns)], s.measure)
		}
	}
	for _, c := range columns {
		if s.flags.profile && c.isReprise() && !r.injectsFault() {
			s.runTurn(ctx, r, c, s.profile)
		}
	}
}

// removeClustersOf removes the clusters that have a row's own hardware.
func (s *session) removeClustersOf(ctx context.Context, r row) {
	for _, c := range s.columns {
		c.hardware = r.hardware()
		s.check(ctx, r, c, s.clusters.remove(c.clusterName()))
	}
}

// prepareRow gets a system ready for a row, and reports whether it can run it.
func (s *session) prepareRow(ctx context.Context, r row, c column) bool {
	if obstacle := c.obstacle(r); obstacle != "" {
		s.table.Note(r.name, c.name, obstacle)
		return false
	}
	needsCluster := r.hasOwnHardware() && s.clusters.of(c) == nil
	if needsCluster && !s.check(ctx, r, c, s.startWarm(ctx, c)) {
		return false
	}
	switch {
	case c.isKafka() && !r.injectsFault():
		s.check(ctx, r, c, s.settle(ctx, r, c))
	case r.hasOwnDisks() && s.flags.warmUp > 0:
		// The disks were fast during the warm-up, and Reprise needs some seconds to adapt to their limits.
		_, err := r.load.Measure(ctx, s.warmUpTarget(c))
		s.check(ctx, r, c, err)
	}
	return true
}

// A turn runs a row once on one system.
type turn func(context.Context, row, column) ([]table.Figure, error)

func (s *session) runTurn(ctx context.Context, r row, c column, run turn) {
	if ctx.Err() != nil || r.name == idleRow && !s.check(ctx, r, c, s.clusters.startAlone(ctx, c)) {
		return
	}
	runtime.GC() // so that the previous measurement's garbage is not collected during this one
	if figures, err := run(ctx, r, c); s.check(ctx, r, c, err) && len(figures) > 0 {
		s.table.Add(r.name, c.name, figures...)
		s.logf("%s, %s: %s", r.name, c.name, table.Line(figures))
	}
}

// check reports whether err is nil. It records an error as a failure, unless the run was interrupted.
func (s *session) check(ctx context.Context, r row, c column, err error) bool {
	if err != nil && ctx.Err() == nil {
		s.failures++
		s.table.Note(r.name, c.name, "failed")
		s.logf("%s, %s failed: %v", r.name, c.name, err)
	}
	return err == nil
}

func (s *session) measure(ctx context.Context, r row, c column) ([]table.Figure, error) {
	if c.system == floor {
		return load.Floor(s.clusters.folder, s.flags.each)
	}
	return r.load.Measure(ctx, s.target(c))
}

// profile returns the figures of the event loops, or none for a release that cannot be profiled.
func (s *session) profile(ctx context.Context, r row, c column) ([]table.Figure, error) {
	target := s.target(c)
	if len(target.Cluster.Loops) == 0 {
		return nil, nil
	}
	target.Profile = true
	return r.load.Measure(ctx, target)
}

func (s *session) target(c column) load.Target {
	return load.Target{Cluster: s.clusters.of(c), Synced: c.system == kafkaSynced, Duration: s.flags.each, LatencyRate: s.latencyRate(c)}
}

// latencyRate returns how many records per second to produce while the latency of system c is
// measured. Unless --latency-rate sets it, the rate is half of the system's measured throughput, so
// that the system is busy but not saturated. Without such a measurement the rate is 0.
func (s *session) latencyRate(c column) float64 {
	if s.flags.latencyRate > 0 {
		return float64(s.flags.latencyRate)
	}
	full, _ := s.table.Median(fullLoadRow, load.Rate, c.name)
	return full / 2
}

func (s *session) logf(format string, args ...any) {
	fmt.Fprintf(s.log, "%6v  %s\n", time.Since(s.begun).Round(time.Second), fmt.Sprintf(format, args...))
}
