package simtest

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

// DialFunc opens an in-memory connection to a simulated node, which speaks Kafka's protocol on it. The
// nodes are at [Cluster.Addresses]. Any other address is refused; the real network is never used.
//
// It returns without waiting for the node, so it is a later Read or Write that reports a refusal.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Dial calls d without a context, as sarama's Config.Net.Proxy.Dialer requires.
func (d DialFunc) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

// Dialer returns the dialer of the process to which ctx belongs. The faults of that process hit its
// connections, and it stops working when the process is killed or returns.
//
//	kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(simtest.Dialer(ctx)))
//
// Run such a test with "reprise-sim test", or a wait for one of the client's mutexes may freeze virtual time.
//
// Dialer panics unless ctx derives from [Cluster.Context] or from the context of a process.
func Dialer(ctx context.Context) DialFunc {
	in := instanceOf(ctx)
	if in == nil {
		panic("simtest: Dialer needs the context that Cluster.Go passes to a process, or Cluster.Context")
	}
	in.dials.Store(true)
	return in.dialer.DialContext
}

// connOwner implements memconn.Owner.
type connOwner struct {
	in *instance
	// rank is that of all its posts, because it is chance which of a client's goroutines writes first.
	rank int
}

func (o connOwner) Wake() {
	in := o.in
	in.run.scheduler.add(post{rank: o.rank, do: func() {
		if !in.down.Load() {
			in.host.Do(func(env.Process) { in.dialer.Flush() })
		}
	}})
}

func (o connOwner) Sending(key kmsg.Key) bool {
	o.in.noteSent(key.Name())
	if key == kmsg.ShareFetch && o.in.holds {
		key = kmsg.ShareAcknowledge // a fetch may carry acknowledgements
	}
	return o.in.sends(kafkaMoments[key])
}

func (o connOwner) Tap(link answers.Link) *answers.Tap { return answers.NewTap(o, link) }

func (o connOwner) ForgoesAcks() { o.in.account.NoAcks = true }
