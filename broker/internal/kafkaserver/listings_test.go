package kafkaserver_test

import (
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/internal/budget"
)

// describeGroups asks for groups of 1 MiB each. Its padding makes the frame need a lease.
func describeGroups(groups int) kmsg.Request {
	q := &kmsg.DescribeGroupsRequest{}
	for i := range groups {
		q.Groups = append(q.Groups, fmt.Sprint(i))
	}
	for range 100 {
		q.Groups = append(q.Groups, string(make([]byte, 1000)))
	}
	return q
}

func TestLargeListingsTakeTurns(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		const clients, groups = 10, 5
		b.syncTime = 2 * time.Second // longer than a client may stall
		q := describeGroups(groups)
		var all sync.WaitGroup
		for range clients {
			w := b.dial(encode(q, q))
			all.Go(func() {
				for range 2 {
					for _, g := range w.receive(q).(*kmsg.DescribeGroupsResponse).Groups[:groups] {
						if len(g.Members) != 1 {
							t.Errorf("group %s has code %d and no member", g.Group, g.ErrorCode)
						}
					}
				}
			})
		}
		all.Wait()
		b.expectLogged("is closed", 0)
	})
}

func TestUnreadListingsGiveWay(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		const clients, groups = 40, 5
		q := describeGroups(groups)
		for range clients {
			b.dial(encode(q, q))
		}
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if held := b.HeldBytes(); held > 3*groups<<20 {
			t.Errorf("%d bytes are held for clients that do not read", held)
		}

		// In virtual time, only a wait for an eviction takes any.
		begun, w := time.Now(), b.dial(nil)
		w.ask(produce(-1, b.records))
		w.ask(&kmsg.HeartbeatRequest{Group: "g"})
		w.ask(&kmsg.SyncGroupRequest{Group: "g", MemberID: string(make([]byte, 30_000))})
		if len(fetched(w.ask(fetch(0, 0)))) == 0 || time.Since(begun) > 0 {
			t.Errorf("an application waits behind listings, or gets no records (%v)", time.Since(begun))
		}

		w.ask(q)
		if b.log.count("holds memory") == 0 {
			t.Error("no client was evicted")
		}
	})
}

// Small listings must not run one by one after a burst.
func TestSmallListingsPassTheTurnOn(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		const clients, atOnce = 60, 5
		b.syncTime, b.records = time.Second, nil
		q := &kmsg.DescribeGroupsRequest{Groups: append(make([]string, 300), "g")}
		begun := time.Now()
		var all sync.WaitGroup
		for range clients {
			w := b.dial(encode(q))
			all.Go(func() { w.receive(q) })
		}
		all.Wait()
		if rounds := time.Since(begun) / b.syncTime; rounds > clients/atOnce {
			t.Errorf("%d requests take %d rounds", clients, rounds)
		}
	})
}

func TestASlowReaderOfAHugeListingGivesWay(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		slow := b.dial(encode(describeGroups(20)))
		var reading sync.WaitGroup
		reading.Go(func() {
			for err := error(nil); err == nil; time.Sleep(time.Second / 2) {
				_, err = io.CopyN(io.Discard, slow, budget.SteadyBytes)
			}
		})
		begun := time.Now()
		b.dial(nil).ask(describeGroups(2))
		if waited := time.Since(begun); waited > 20*time.Second {
			t.Errorf("a listing waits %v behind a slow reader", waited)
		}
		slow.Close()
		reading.Wait()
	})
}
