package server

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/rpc"
)

const (
	// aliveTime is how long a node may take to answer before it counts as hung.
	aliveTime = 5 * time.Second
	// catchUpTime is how long one request for /readyz waits for replicas. Kubernetes gives a probe a
	// second by default.
	catchUpTime = 400 * time.Millisecond
)

// Handler serves the monitoring endpoints:
//
//	/metrics  Prometheus metrics
//	/healthz  200 while the node is alive; 503 means restart it
//	/readyz   200 while the node serves, once it has caught up; 503 means use other nodes
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.scrapes.handler(s.metrics.registry))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { writeStatus(w, s.checkAlive()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { writeStatus(w, s.checkReady()) })
	return mux
}

func writeStatus(w http.ResponseWriter, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// checkAlive returns an error if the node has stopped or does not answer.
func (s *Server) checkAlive() error {
	answered := make(chan bool, 1)
	go func() { answered <- s.driver.Do(func() {}) }()
	select {
	case <-s.node.failed:
		return fmt.Errorf("the node has stopped: %w", s.Err())
	case <-time.After(aliveTime):
		return fmt.Errorf("the node has not answered for %v", aliveTime)
	case running := <-answered:
		if !running {
			return fmt.Errorf("the node has stopped")
		}
		return nil
	}
}

func (s *Server) checkReady() error {
	if err := s.checkAlive(); err != nil {
		return err
	}
	if !s.Serves() {
		return fmt.Errorf("the node recovers, or waits to join its cluster")
	}
	answered := make(chan error, 1)
	s.driver.Do(func() { s.node.AskMeta(func(err error) { answered <- err }) })
	select {
	case err := <-answered:
		if err == nil {
			return s.checkFormed()
		}
	case <-time.After(aliveTime):
	}
	return fmt.Errorf("the node reaches no leader of the meta group: it was removed, is cut off, or there is none now")
}

// checkFormed is checkCaughtUp, once a new cluster has the nodes for a topic's default replicas.
func (s *Server) checkFormed() error {
	awaited := 0
	s.driver.Do(func() { awaited = s.node.AwaitedNodes() })
	if awaited > 0 {
		return fmt.Errorf("the new cluster waits for more nodes to join, at least %d; start them, or lower the setting cluster.size", awaited)
	}
	return s.checkCaughtUp()
}

// checkCaughtUp returns an error while replicas are behind after the node's start. It gives their
// leaders a moment to answer, so that the first probe of a node that has caught up succeeds.
func (s *Server) checkCaughtUp() (err error) {
	for end := time.Now().Add(catchUpTime); ; time.Sleep(catchUpTime / 20) {
		if !s.driver.Do(func() { err = s.catchUp.Check(s.node.Node) }) {
			return fmt.Errorf("the node has stopped")
		}
		if err != nil && s.scrapes.Private {
			err = fmt.Errorf("some of the node's replicas have yet to catch up; cluster status names them")
		}
		if err == nil || time.Now().After(end) {
			return err
		}
	}
}

// view asks the node for the values of its metrics.
func (s *Server) view() (v view) {
	s.driver.Do(func() {
		cluster, id := s.node.Identity()
		v.serves, v.cluster, v.node = s.node.Node.Serves(), cluster, strconv.FormatUint(uint64(id), 10)
		v.diskSlow = s.node.DiskHealth().GetState() != api.DiskHealth_WELL
		if v.serves {
			v.partitions, v.groups = s.node.Partitions(), s.node.ConsumerGroups()
			v.transactions, v.oldestTransaction = s.node.OpenTransactions()
			v.metaLed, v.level = s.node.Meta()
			v.health, v.topics, v.diskBytes = s.node.Cluster(), s.node.Topics(), s.node.DiskBytes()
			v.replacement = s.node.Replacement()
			v.quotas = s.node.QuotaUsage()
			v.backgroundWaiting = s.node.WaitingBackgroundWork()
			v.shares, v.shareCounts = s.node.Shares(), s.node.ShareCounts()
			v.blockedLetters = s.node.BlockedLetters()
		}
	})
	return v
}

// answered counts a request, and logs it if it was slow.
func (s *Server) answered(a rpc.Answered) {
	s.metrics.answered(a)
	s.slow.answered(a)
}
