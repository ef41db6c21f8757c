// Package soak is a long-running test that looks for lost records and resource leaks in a cluster of
// real nodes; see docs/design/measuring.md.
//
// The test runs in rounds. In each round, clients write and read while the test kills a node, moves a
// replica or makes a backup. The test then checks what the clients wrote and read in that round, and
// discards this history, so that a longer run needs no more memory.
package soak

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var (
	length = flag.Duration("time", shortestRun, "how long the load runs")
	rate   = flag.Int("rate", 1, "megabytes a second that are written to the topic stream")
	out    = flag.String("out", "", "the folder for the page, logs, profiles and a failed history; by default that of -artifacts")
)

const (
	shortestRun  = 9 * time.Second
	longestRound = 20 * time.Second
	mostRate     = 100
)

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

// soak is the state of a run.
type soak struct {
	*cluster
	load    *load
	watch   *watch
	folder  string
	rounds  int
	records int
	// growing describes each resource that still grew in the second half.
	growing []string
}

func TestSoak(t *testing.T) {
	if *length < shortestRun || *rate < 1 || *rate > mostRate {
		t.Fatalf("the time must be at least %v, and the rate from 1 to %d", shortestRun, mostRate)
	}
	s := &soak{cluster: newCluster(t), folder: cmp.Or(*out, t.ArtifactDir())}
	s.must(os.MkdirAll(s.folder, 0o777))
	cycle := []func(turn int){s.kill, s.move, s.backUp}
	roundTime := min(longestRound, *length/time.Duration(len(cycle)))
	s.load = newLoad(s.cluster, roundTime, *rate)
	s.watch = startWatch(s.cluster, &s.load.latencies, *length)
	t.Logf("the page is %s; node 1 has its profiles at http://%s/debug/pprof/", s.pagePath(), s.profiler)
	state := "failed" // stays after a panic, which T.Failed does not report yet
	defer func() { s.writePage(state) }()
	defer s.saveLogs()
	defer s.saveProfiles("end")

	for due := time.Duration(0); due+roundTime <= *length; due += roundTime {
		time.Sleep(due - time.Since(s.watch.begun))
		s.runRound(func() { cycle[s.rounds%len(cycle)](s.rounds / len(cycle)) })
		if s.rounds++; s.rounds%len(cycle) == 0 {
			s.awaitProgress(s.load)
			t.Log(s.summary())
			s.writePage("running")
		}
		if s.rounds == int(*length/roundTime/2) {
			s.saveProfiles("half")
		}
	}
	if *length >= shortestJudged {
		s.growing = growing(s.watch.taken())
	} else {
		t.Logf("growth is not judged in a run of less than %v", shortestJudged)
	}
	for _, finding := range s.growing {
		t.Error(finding)
	}
	state = "passed"
}

// runRound writes during a disturbance, and then accounts for every record.
func (s *soak) runRound(disturb func()) {
	ctx, cancel := context.WithTimeout(s.T.Context(), longestRound+2*processtest.Patience)
	defer cancel()
	r, written := newRound(s.load.partitions), make(chan error, 1)
	go func() { written <- s.load.write(ctx, r) }()
	time.Sleep(s.load.roundTime / 10)
	disturb()
	s.must(<-written)

	var err error
	for _, p := range s.load.partitions {
		r.delivered(p, s.load.member.await(s.cluster, p))
		err = errors.Join(err, r.stored(p, s.read(p)))
	}
	if err = errors.Join(err, r.check()); err != nil {
		path := filepath.Join(s.folder, "history.jsonl")
		s.T.Fatalf("round %d, whose history is %s:\n%v", s.rounds+1, path, errors.Join(err, r.save(path)))
	}
	s.records += int(r.records.Load())
}

// saveProfiles saves profiles of node 1. They are empty if it does not answer.
func (s *soak) saveProfiles(when string) {
	for _, kind := range []string{"heap", "goroutine"} {
		s.save(kind+"-"+when+".pprof", download(s.profiler, "/debug/pprof/"+kind))
	}
}

// saveLogs copies the nodes' logs out of the cluster's folder, which is removed when the test ends.
func (s *soak) saveLogs() {
	for _, n := range s.Nodes {
		s.save(fmt.Sprintf("node-%d.log", n.ID), n.Process.Printed())
	}
}

func (s *soak) save(name, content string) {
	s.must(os.WriteFile(filepath.Join(s.folder, name), []byte(content), 0o666))
}

func (s *soak) summary() string {
	return fmt.Sprintf("%v: %.2f GB written, %d records checked in %d rounds, %d transactions, %d kills, %d moves, %d verified backups",
		time.Since(s.watch.begun).Round(time.Second), float64(s.load.bytes.Load())/1e9, s.records, s.rounds,
		s.load.transactions.Load(), s.kills, s.moves, s.backups)
}
