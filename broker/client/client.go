// Package client is the Go client of a Reprise cluster: blocking calls, safe for concurrent use,
// over gRPC. Calls of many goroutines share batches and connections.
//
//	c, err := client.New(client.Config{Bootstrap: []string{"localhost:9092"}})
//	...
//	offset, err := c.Produce(ctx, "orders", client.AnyPartition, client.Record{Value: []byte("hello")})
//
// A call may be retried until its context's deadline. Without a deadline, Config.Timeout limits it.
// When the context ends, the client sends nothing more for the call.
//
// An operation that fails returns an *Error. Its Code is explained in broker/api. Its Definite says
// whether the operation definitely did not happen.
//
// Package core makes all decisions. This package only waits for the core, and never retries.
package client

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/client/hosted"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// Config configures a client. A zero field takes the default given in parentheses.
type Config struct {
	// Bootstrap are addresses of nodes (HOST:PORT). It is enough if one of them answers, because
	// that node names the others.
	Bootstrap []string
	// Compression of produced batches (default none). Snappy and lz4 need cluster level 4; until
	// the cluster has it, batches are sent without compression.
	Compression batch.Compression
	// Linger is how long a record may wait for others to share its batch (default 0). Even at 0, a
	// record may wait up to 10 ms for others while its partition has batches in flight.
	Linger time.Duration
	// BatchBytes bounds a batch before compression. The default is 256 KiB, and grows to 1 MB while
	// answers come fast. A topic's max.message.bytes bounds a batch, too.
	BatchBytes int
	// Timeout of an operation whose context has no deadline (default 30 s). For a produce outside a
	// transaction, it begins anew after each pause that a quota asks for, and whenever a batch ahead of it is
	// acknowledged. So a slow cluster makes records wait, and only one that stands still makes them fail.
	Timeout time.Duration
	// AttemptTimeout is how long a node may take to answer before the client tries again (default
	// 2 s). The client stops waiting for a leader sooner if other nodes report a new leader. It waits longer
	// for a node that has proved slow, and a produce also for one that keeps acknowledging other batches. An
	// administrative request that cannot be repeated waits for its answer as long as the call may take.
	AttemptTimeout time.Duration
	// Buffer limits the bytes of records that are produced and not yet answered (default 64 MiB). When
	// it is full, Produce waits. An operation that is larger than the buffer runs alone.
	Buffer int
	// Credentials secure the connections (default none: connections are plain text); see rpc.TLS.
	Credentials rpc.Credentials
	// User and Password authenticate the client (default none). For a password that may change, set
	// Credentials.Login instead, and for OAuth Credentials.Token.
	User, Password string
	// History records the client's operations and their results; nil records nothing.
	History *History
	// Logger receives messages for the operator of the program (default none). Examples: a node cannot
	// be reached, a member of a consumer group has lost a partition, the buffer is full. Even an
	// outage of hours takes only tens of lines. No message has a password, or a key or value of a
	// record.
	Logger *slog.Logger
	// Hooks are functions that the client calls when something happens, for metrics (default none).
	// Package clientprom has hooks for Prometheus.
	Hooks Hooks
	// SparseBatches lets FetchBatches return the sparse batches of a compacted topic as they are stored; see
	// package batch. Otherwise the node splits them at each gap, which can make them much larger.
	// It also keeps the mark of an append time, which the node otherwise writes into each record.
	SparseBatches bool
	// ClientID is the name by which quotas know the client, like Kafka's client.id (default none). Its first
	// 256 bytes count.
	ClientID string
	// Dial opens the connection to a node's HOST:PORT, for example through a tunnel (default: TCP).
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

const (
	defaultTimeout = 30 * time.Second
	defaultBuffer  = 64 << 20
	// maxCalls limits the produces in flight; further ones wait. The core's limit is higher, so
	// that there is room for other operations.
	maxCalls = 32_768
)

// Client is a connection to a cluster.
type Client struct {
	config    Config
	driver    hosted.Driver
	scheduler hosted.Scheduler
	// network is nil on a simulated machine.
	network *rpc.ClientNetwork
	core    *core.Client
	budget  *budget
	// observer reports events to Config.Logger and Config.Hooks.
	observer  *observer
	callbacks callbacks
	intake    intake
	contexts  contexts
	// stopped is closed when no operation will be answered any more.
	stopped chan struct{}
	stop    sync.Once

	mu sync.Mutex
	// random chooses partitions for records without a key.
	random *prng.Stream
	// spread has a partitioner for each topic, which chooses the partition for AnyPartition.
	spread map[string]*partitioner
	// The field told maps a topic name and partition to the id that the topic had when the client
	// last returned an offset of that partition. It lets the client detect a stale offset: one that
	// a caller passes back after the topic was deleted and created again.
	told map[string]map[int32]api.TopicID
}

// New makes a client. It does not connect yet, so only the first call reports that the cluster
// cannot be reached.
func New(config Config) (*Client, error) { return newClient(config, (*Client).realHost) }

// newClient makes a client on the machine that hostOf returns.
func newClient(config Config, hostOf func(*Client) hosted.Host) (*Client, error) {
	nodes, err := endpoints(config.Bootstrap)
	if err != nil {
		return nil, err
	}
	codec, err := codecOf(config.Compression)
	if err != nil {
		return nil, err
	}
	if config.Timeout <= 0 {
		config.Timeout = defaultTimeout
	}
	if config.Buffer <= 0 {
		config.Buffer = defaultBuffer
	}
	if config.User != "" {
		config.Credentials.Login = rpc.Password(config.User, config.Password)
	}
	c := &Client{
		config: config, stopped: make(chan struct{}), spread: map[string]*partitioner{}, told: map[string]map[int32]api.TopicID{},
	}
	c.observer = newObserver(config, c.trouble)
	c.budget = newBudget(config.Buffer, func() { c.observer.log.isFull(config.Buffer) }, c.observer.buffered)
	host := hostOf(c)
	c.driver, c.scheduler, c.random = host.Driver, host.Scheduler, prng.New(host.Seed).Split("partitions")
	c.contexts = contexts{scheduler: c.scheduler, watches: map[<-chan struct{}]*watch{}}
	c.intake.driver, c.intake.clock.Clock = c.driver, c.driver.Clock()
	c.core = core.New(c.coreConfig(nodes, codec), &c.intake.clock, host.Network, prng.New(host.Seed))
	c.driver.Start(c.core)
	return c, nil
}

func (c *Client) coreConfig(nodes []env.Endpoint, codec batch.Codec) core.Config {
	return core.Config{
		Bootstrap:      nodes,
		ClientID:       c.config.ClientID,
		Codec:          codec,
		Codecs:         newCodecs(),
		Linger:         duration(c.config.Linger),
		BatchBytes:     c.config.BatchBytes,
		AttemptTimeout: duration(c.config.AttemptTimeout),
		// OperationTimeout is for operations that no call waits for, such as the fetches of Read.
		OperationTimeout: duration(c.config.Timeout),
		Waiting:          2 * maxCalls,
		BufferedBytes:    coreBuffer(c.config.Buffer),
		Trouble:          c.trouble,
		Observer:         c.observer.core(c.config.History),
	}
}

// trouble says why the last link to a node broke or could not be made. lasting is true if links
// will fail until the configuration is changed.
func (c *Client) trouble(with env.Endpoint) (why string, lasting bool) {
	if c.network == nil {
		return "", false
	}
	t := c.network.Trouble(with)
	return t.Why, t.Lasting
}

// coreBuffer returns the limit on buffered bytes for the underlying core.Client, given
// Config.Buffer as budget. The limit is twice the budget or twice the largest batch, whichever is
// more, so that core.Client has room for every produce that Config.Buffer admits.
func coreBuffer(budget int) int {
	return 2 * max(min(budget, math.MaxInt/2), batch.LargestBytes)
}

func newCodecs() batch.Codecs {
	return batch.NewCodecs(batch.NewGzip(), batch.NewSnappy(), batch.NewLZ4(), zstd.New())
}

func codecOf(compression batch.Compression) (batch.Codec, error) {
	if codec := newCodecs().Get(compression); codec != nil {
		return codec, nil
	}
	return nil, fmt.Errorf("compression %v is not known; use none, gzip, snappy, lz4 or zstd", compression)
}

// seed is random, so that clients that start together retry at different times.
func seed() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// endpoints returns the valid addresses. A client needs only one, so endpoints ignores invalid
// addresses, and fails only if none is valid.
func endpoints(addresses []string) ([]env.Endpoint, error) {
	err := errors.New("no bootstrap address: name at least one node of the cluster as HOST:PORT")
	var good []env.Endpoint
	for i, a := range addresses {
		a = strings.TrimSpace(a)
		if wrong := rpc.CheckAddress(a); wrong == nil {
			good = append(good, env.Endpoint(a))
		} else if i == 0 {
			err = fmt.Errorf("bootstrap address %w", wrong)
		}
	}
	if len(good) > 0 {
		return good, nil
	}
	return nil, err
}

func duration(d time.Duration) env.Time { return env.Time(d.Nanoseconds()) }

// Close waits until every produce is answered or ctx ends, then closes the connections. Other calls
// in flight, and later ones, fail with ErrClosed.
func (c *Client) Close(ctx context.Context) error {
	idle := c.budget.close()
	cause := ErrClosed
	select {
	case <-idle:
	case <-ctx.Done():
		cause = ctx.Err()
	case <-c.stopped:
		// Another call of Close has given up, so no more answers come.
	}
	var err error
	if !isClosed(idle) {
		err = &Error{Op: "close", Code: api.Code_TIMED_OUT, Message: "operations are unanswered; their outcome is unknown", cause: cause}
	}
	c.stop.Do(func() {
		close(c.stopped)
		c.driver.Stop()
		c.contexts.close()
		if c.network != nil {
			c.network.Close()
		}
		c.observer.close()
		c.budget.abandon()
	})
	c.callbacks.close(ctx)
	c.observer.log.wait(ctx)
	return err
}
