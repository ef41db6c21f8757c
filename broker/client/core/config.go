package core

import (
	"cmp"
	"math"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
)

// Config configures a client. A zero field takes the default given in parentheses.
type Config struct {
	// Bootstrap has the nodes to ask first; at least one.
	Bootstrap []env.Endpoint
	// ClientID is the name by which quotas know the client.
	ClientID string
	// Codec compresses produced batches; nil does not compress.
	Codec batch.Codec
	// Codecs are used to decompress fetched batches.
	Codecs batch.Codecs
	// Linger is how long a record may wait for others to share its batch. Even at the default of 0,
	// the records of one burst of calls share a batch. Records also wait up to 10 ms while their
	// partition has more bytes in flight than queued.
	Linger env.Time
	// BatchBytes limits the uncompressed size of a batch's records. The records of one Produce call
	// are never split, so they may exceed it. By default the limit starts at 256 KiB, and grows to
	// 1 MB while batches are acknowledged quickly.
	BatchBytes int
	// AttemptTimeout is how long one attempt waits for its answer (default 2 s).
	AttemptTimeout env.Time
	// OperationTimeout limits an operation with all its retries (default 30 s). An operation can have
	// its own timeout instead.
	OperationTimeout env.Time
	// BackoffMin and BackoffMax bound the pause before a retry (default 20 ms, 250 ms).
	BackoffMin, BackoffMax env.Time
	// Waiting limits the number of operations that have no result yet (default 65,536). Further
	// operations fail with OVERLOADED.
	Waiting int
	// BufferedBytes limits the bytes of records in operations that have no result yet (default 64
	// MiB). Further operations fail with OVERLOADED.
	BufferedBytes int
	// Trouble says why the last link to a node broke or could not be made ("" if unknown). Its
	// second result is true if links will keep failing until the configuration is changed. Trouble
	// may be nil.
	Trouble func(env.Endpoint) (why string, lasting bool)
	// Trace receives an event whenever the client takes a rare code path; nil discards the events.
	Trace trace.Sink
	// Observer has optional callbacks for finished requests and broken connections.
	Observer Observer
	// Limits are set only by simulations (default limits.DefaultClient).
	Limits limits.Client

	// maxBatchBytes is the size to which a writer may raise BatchBytes.
	maxBatchBytes int
}

const (
	// maxWriters bounds the partitions a client writes to at the same time.
	maxWriters = 65_536
	// maxTopics limits the number of topics in the client's metadata cache.
	maxTopics = 65_536
	// leaderMaxAge is how often a writer in mode Unacknowledged looks up the partition's leader.
	// Such a writer gets no answers that could name a new leader.
	leaderMaxAge = env.Second
	// refreshTimeout limits a refresh of the metadata that no operation waits for.
	refreshTimeout = 5 * env.Second
	// expirySlack is the shortest interval between two scans of a writer's queue for timed-out
	// Produce calls. A timeout may therefore be reported this much too late.
	expirySlack = 10 * env.Millisecond
)

func (config Config) withDefaults() Config {
	if len(config.Bootstrap) == 0 {
		panic("core: no bootstrap endpoint")
	}
	config.ClientID = quota.ClipID(config.ClientID)
	set(&config.Codec, batch.Codec(batch.Plain{}))
	// Without arguments, NewCodecs accepts only uncompressed batches.
	set(&config.Codecs, batch.NewCodecs())
	config.BatchBytes = min(config.BatchBytes, batch.MaxUnpackedBytes)
	set(&config.Limits, limits.DefaultClient())
	config.maxBatchBytes = cmp.Or(config.BatchBytes, config.Limits.GrownBatchBytes)
	set(&config.BatchBytes, min(config.Limits.FirstBatchBytes, config.maxBatchBytes))
	set(&config.AttemptTimeout, 2*env.Second)
	config.AttemptTimeout = maxTime(config.AttemptTimeout)
	set(&config.OperationTimeout, 30*env.Second)
	set(&config.BackoffMin, 20*env.Millisecond)
	set(&config.BackoffMax, 250*env.Millisecond)
	set(&config.Waiting, 65_536)
	set(&config.BufferedBytes, 64<<20)
	if config.Trace == nil {
		config.Trace = trace.Discard
	}
	return config
}

// transferTime is what an attempt may take beyond AttemptTimeout, to move a batch of this size.
func transferTime(bytes int) env.Time {
	const unit, perUnit = 4 << 20, 2 * env.Second
	return env.Time(min(bytes, batch.LargestBytes)/unit) * perUnit
}

// maxTime limits a duration so that adding it to a clock reading does not overflow. A caller may
// pass the largest duration to mean "no limit".
func maxTime(wait env.Time) env.Time { return min(max(0, wait), math.MaxInt64/4) }

func set[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// traceMark emits a trace event to record that the named rare code path was taken.
func (config *Config) traceMark(name string) {
	config.Trace(trace.Event{Level: trace.Mark, Name: name})
}
