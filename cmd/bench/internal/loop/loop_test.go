package loop

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/pprof"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/cmd/bench/machine"
)

// thisProcess serves the test's own profile, and a histogram that has one old step of 2 s and gains
// one of up to 0.5 s with each scrape.
func thisProcess(t *testing.T) []Node {
	var scrapes atomic.Int64
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		n := scrapes.Add(1)
		for bound, count := range map[string]int64{"1e-05": n, "0.5": 2 * n, "1": 2 * n, "2": 2*n + 1, "+Inf": 2*n + 1} {
			fmt.Fprintf(w, "%s{le=%q} %d\n", stepBucket, bound, count)
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return []Node{{server.Listener.Addr().String(), server.Listener.Addr().String()}}
}

type idleProcess struct{ env.Process }

func (idleProcess) Flush() {}

func burnCPU() {
	for end := machine.OwnCPU() + 300*time.Millisecond; machine.OwnCPU() < end; {
	}
}

func TestTheLoopCountsAndItsWorkersDoNot(t *testing.T) {
	d := osenv.NewDriver()
	d.Start(idleProcess{})
	defer d.Stop()
	for wantInLoop, work := range map[bool]func(done func()){
		true:  func(done func()) { burnCPU(); done() },
		false: func(done func()) { d.Workers().Run(burnCPU, done) },
	} {
		u, err := During(t.Context(), thisProcess(t), func() error {
			done := make(chan struct{})
			d.Post(func() { work(func() { close(done) }) })
			<-done
			return nil
		})
		if err != nil || u.Samples == 0 || (u.InLoop > u.Samples/2) != wantInLoop || u.LongestStep != time.Second/2 {
			t.Errorf("work in the loop is %v, and the usage %+v, %v", wantInLoop, u, err)
		}
	}
}
