package verify

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/histories"
)

// Workload is a kind of clients.
type Workload string

// The workloads. Log always runs.
const (
	Log          Workload = "log"
	Groups       Workload = "groups"
	Transactions Workload = "transactions"
	Shares       Workload = "shares"
	KIP848       Workload = "kip-848"
	Compaction   Workload = "compaction"
	Times        Workload = "times"
)

// Config describes a run. Begin with Defaults.
type Config struct {
	Bootstrap []string
	// Options apply to all clients, for TLS, a login or a dialer.
	Options []kgo.Opt
	// Prefix begins the names of all topics, groups and transactional ids. A random part follows it.
	Prefix    string
	Workloads []Workload
	// Partitions and Replicas are those of each topic. Replicas 0 means three, or as many as there are brokers.
	Partitions, Replicas int
	TopicConfigs         map[string]string
	// Topics are existing topics, which the workloads take in order. With them, a run creates and deletes no topic.
	Topics []string
	// Rate limits the records that all clients together write in a second. Below the default, reads slow down with it.
	Rate, RecordBytes int
	// LeaderAck (acks=1) and NoIdempotence apply to the producers of the topic log. The first implies the second.
	LeaderAck, NoIdempotence bool
	// RiskHanging sends late requests even to a cluster on which they could leave a transaction hanging.
	RiskHanging bool
	// Seed chooses the provocations.
	Seed uint64
	// Demands names the promises to judge even if the settings do not make them.
	Demands []string
	// Timeout limits each step of Start and Close, and RecoveryTime the final read.
	Timeout, RecoveryTime time.Duration
}

// Defaults returns a configuration that lacks only Bootstrap.
func Defaults() Config {
	return Config{
		Prefix: "reprise-verify", Workloads: []Workload{Log, Groups, Transactions, Shares, KIP848, Compaction, Times},
		Partitions: 3, Rate: 500, RecordBytes: 100, Timeout: 30 * time.Second, RecoveryTime: 2 * time.Minute,
	}
}

const mostPartitions = 1000

var (
	validPrefix = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,200}$`)
	validTopic  = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)
)

// Check returns an error if a field is out of range.
func (c *Config) Check() error {
	if !validPrefix.MatchString(c.Prefix) {
		return fmt.Errorf("the prefix %q cannot begin a topic's name; use up to 200 letters, digits, dots, dashes and underscores", c.Prefix)
	}
	for name := range keepRecords {
		if _, given := c.TopicConfigs[name]; given {
			return fmt.Errorf("the topic config %s cannot be set, because a deleted record would count as lost", name)
		}
	}
	if c.Timeout <= 0 || c.RecoveryTime <= 0 {
		return errors.New("the timeout and the recovery time must be above 0")
	}
	return cmp.Or(
		c.checkTopics(),
		among("workload", c.Workloads, Defaults().Workloads), among("promise", c.Demands, PromiseNames()),
		within("number of partitions", c.Partitions, 1, mostPartitions), within("number of replicas", c.Replicas, 0, 100),
		within("rate", c.Rate, 1, 1_000_000), within("size of a record", c.RecordBytes, histories.MinPayload, 900_000))
}

func (c *Config) checkTopics() error {
	if len(c.Topics) > 0 && (len(c.TopicConfigs) > 0 || c.Replicas > 0) {
		return errors.New("existing topics keep their configs and replicas; give either those, or the topics")
	}
	for i, name := range c.Topics {
		switch {
		case !validTopic.MatchString(name):
			return fmt.Errorf("%q is no topic's name", name)
		case strings.HasPrefix(name, "__"):
			return fmt.Errorf("%s has the name of an internal topic, which records of a test could damage", name)
		case slices.Contains(c.Topics[:i], name):
			return fmt.Errorf("the topic %s is named twice, but each workload needs one of its own", name)
		}
	}
	return nil
}

func among[T ~string](what string, given, known []T) error {
	for _, name := range given {
		if !slices.Contains(known, name) {
			return fmt.Errorf("there is no %s %q; choose from %v", what, name, known)
		}
	}
	return nil
}

func within(what string, n, least, most int) error {
	if n < least || n > most {
		return fmt.Errorf("the %s is %d; give %d to %d", what, n, least, most)
	}
	return nil
}

// MaxOperations is the size of a history at which the load stops, so that run and check stay under 1 GiB.
// The check needs more memory the longer a partition is.
func (c *Config) MaxOperations() int { return min(720_000+100_000*c.Partitions, 1_020_000) }

// pollInterval is the time between two reads of a client. All reads together are at most about as many as the writes.
func (c *Config) pollInterval() time.Duration {
	return max(50*time.Millisecond, interval(float64(c.Rate)/float64(10*c.Partitions)))
}

func interval(perSecond float64) time.Duration {
	return time.Duration(float64(time.Second) / perSecond)
}
