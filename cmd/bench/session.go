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
	for _, r := range s.rows {
		s.runRow(ctx, r)
	}
	fmt.Fprintf(out, "Cores: %d. Rounds: %d of %v, after a warm-up of %v. Medians; in brackets %s divided by the column.\n\n",
		runtime.NumCPU(), s.flags.rounds, s.flags.each, s.flags.warmUp, s.columns[0].name)
	if s.failures > 0 {
		err = fmt.Errorf("%d of the measurements failed; the log says why", s.failures)
	}
	return errors.Join(s.table.Print(out), err, ctx.Err())
}

// prepare starts and warms up the clusters that the benchmarks share.
func (s *session) prepare(ctx context.Context) error {
	for _, c := range s.columns {
		needed := slices.ContainsFunc(s.rows, func(r row) bool { return r.name != idleRow && slices.Contains(r.systems, c.system) })
		if !needed || c.system == floor || c.obstacle() != "" || s.clusters.of(c) != nil {
			continue
		}
		s.logf("%s starts", c.name)
		if err := s.clusters.start(ctx, c); err != nil {
			return fmt.Errorf("start %s: %w", c.name, err)
		}
		s.logf("%s warms up", c.name)
		if err := s.warmUp(ctx, c); err != nil {
			return fmt.Errorf("warm %s up: %w", c.name, err)
		}
	}
	return nil
}

// runRow runs one benchmark (a row of the result table) on each system (a column), once per round.
// The systems alternate, and each round starts with a different one, so that drift in the machine's
// speed affects them equally.
func (s *session) runRow(ctx context.Context, r row) {
	columns := slices.DeleteFunc(slices.Clone(s.columns), func(c column) bool { return !slices.Contains(r.systems, c.system) })
	for round := range s.flags.rounds {
		for i := 0; i < len(columns) && ctx.Err() == nil; i++ {
			s.runTurn(ctx, r, columns[(round+i)%len(columns)])
		}
	}
}

func (s *session) runTurn(ctx context.Context, r row, c column) {
	if obstacle := c.obstacle(); obstacle != "" {
		s.table.Note(r.name, c.name, obstacle)
		return
	}
	runtime.GC() // so that the previous measurement's garbage is not collected during this one
	figures, err := s.measure(ctx, r, c)
	if err == nil {
		s.table.Add(r.name, c.name, figures...)
		s.logf("%s, %s: %s", r.name, c.name, table.Line(figures))
	} else if ctx.Err() == nil {
		s.failures++
		s.table.Note(r.name, c.name, "failed")
		s.logf("%s, %s failed: %v", r.name, c.name, err)
	}
}

func (s *session) measure(ctx context.Context, r row, c column) ([]table.Figure, error) {
	if c.system == floor {
		return load.Floor(s.clusters.folder, s.flags.each)
	}
	if r.name == idleRow {
		if err := s.clusters.startAlone(ctx, c); err != nil {
			return nil, err
		}
	}
	return r.load.Measure(ctx, load.Target{
		Cluster: s.clusters.of(c), Synced: c.system == kafkaSynced, Duration: s.flags.each, LatencyRate: s.latencyRate(c),
	})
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
