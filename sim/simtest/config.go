package simtest

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Config describes the cluster, its faults, and the seeds to run. A zero field takes the default given
// in parentheses.
type Config struct {
	// Nodes is the number of nodes, at most 9 (3). They are named n1, n2 and so on.
	Nodes int
	// Topics are created before the body runs. In real time, a Kafka client also gets those that it asks for.
	Topics []Topic
	// Services are the other servers of the program, at most 16. They need RealTime.
	Services []Service

	// Faults are the kinds from which each seed draws its faults, such as AnyFaults or Kill|Isolate (none).
	Faults Kind
	// FaultTime is the time, from when the program is at work, within which drawn faults begin (20 s, or 6 s
	// in real time). The program should be busy for that long, which Cluster.Feed sees to.
	FaultTime time.Duration
	// Schedule lists further faults, which every seed has. At most 10,000.
	Schedule []Fault

	// Expect has rules from input to output, such as "orders -> invoices: once by key". For a rule such
	// as "invoices: as without faults", the body first runs three times without any fault, even those that it injects.
	Expect []string
	// Reference replaces those runs. It must come from NewReference, with the same Expect.
	Reference *Reference
	// QuietTime is how long the program may pause in its work, as between two batches. Settle then waits until
	// it has been quiet for at least that long (2 s to 70 s, by what is left to do). It is also added to the
	// 30 s after which a program that stands still gets a warning.
	QuietTime time.Duration

	// RealTime lets the wall clock pace the cluster, which Cluster.Exec needs. A seed then has the same
	// faults in each run, but not the same trace.
	RealTime bool
	// FullTimeouts lets the sessions, locks and transactions of a dead or frozen process last as long as it has
	// asked for. Otherwise a run ends them within 2 s of real time, or 90 s of virtual time. In real time, a seed
	// runs again without that shortcut if the shortcut could explain a failure.
	FullTimeouts bool

	// Seed is the first seed (1).
	Seed uint64
	// Seeds is the number of seeds (20, or 1 if Seed is set).
	Seeds int
	// TimeLimit is the virtual time after which a body that has not returned fails, at most an hour (10 min).
	TimeLimit time.Duration
	// FreezeLimit is the real time for which the program may keep virtual time from advancing, by computing
	// or by waiting for real I/O or, under plain go test, for a mutex (10 s). A busy machine gets longer.
	FreezeLimit time.Duration
	// NoShrink reports a failure with all its faults, which is faster.
	NoShrink bool

	// Client may change the settings of each new client of a process. Addresses and credentials have no
	// effect. Neither this function nor the client's Hooks may block.
	Client func(process string, config *client.Config)
}

// Topic is a topic to create. It has three replicas, or one on each node of a smaller cluster.
type Topic struct {
	Name string
	// Partitions is the number of partitions, at most 1,000 (1).
	Partitions int
	// Configs by name, such as retention.ms.
	Configs map[string]string
}

// Limits of a Config.
const (
	maxNodes      = 9
	maxPartitions = 1_000
	maxSchedule   = 10_000
	maxTime       = time.Hour
)

func init() {
	flag.String("simtest.seed", "", "run the simulations with this `seed`")
	flag.String("simtest.seeds", "", "run each simulation with this `number` of seeds")
	flag.String("simtest.out", "", "write the pages of failed simulations to this `folder`")
}

// setting returns the value of a flag, or else of its environment variable.
func setting(name string) string {
	return cmp.Or(flag.Lookup("simtest."+name).Value.String(), os.Getenv("SIMTEST_"+strings.ToUpper(name)))
}

// numberSetting returns a setting that is a positive number of so many bits, or 0 if it is not set.
func numberSetting(name string, bits int) (uint64, error) {
	text := strings.TrimSpace(setting(name))
	if n, err := strconv.ParseUint(text, 10, bits); text == "" || err == nil && n > 0 {
		return n, nil
	}
	return 0, fmt.Errorf("-simtest.%s or SIMTEST_%s is %q; give a number from 1 to 2^%d-1", name, strings.ToUpper(name), text, bits)
}

// complete applies the defaults and the flags, and checks the result.
func (c *Config) complete(underRapid bool) error {
	if c.Seed != 0 || underRapid {
		c.Seeds = cmp.Or(c.Seeds, 1)
	}
	c.Nodes, c.Seed, c.Seeds = cmp.Or(c.Nodes, 3), cmp.Or(c.Seed, 1), cmp.Or(c.Seeds, 20)
	c.FaultTime, c.TimeLimit = cmp.Or(c.FaultTime, c.timing().faultTime), cmp.Or(c.TimeLimit, 10*time.Minute)
	c.FreezeLimit = cmp.Or(c.FreezeLimit, 10*time.Second)
	if underRapid {
		return c.check()
	}
	seed, badSeed := numberSetting("seed", 64)
	seeds, badSeeds := numberSetting("seeds", 31)
	if seed != 0 {
		c.Seed, c.Seeds = seed, 1
	}
	c.Seeds = cmp.Or(int(seeds), c.Seeds)
	return errors.Join(badSeed, badSeeds, c.check())
}

func (c *Config) check() error {
	switch {
	case c.Nodes < 1 || c.Nodes > maxNodes:
		return fmt.Errorf("Config.Nodes is %d; from 1 to %d are possible", c.Nodes, maxNodes)
	case c.Seeds < 0:
		return fmt.Errorf("Config.Seeds is %d; it cannot be negative", c.Seeds)
	case min(c.FaultTime, c.TimeLimit) < time.Millisecond || max(c.FaultTime, c.TimeLimit) > maxTime:
		return fmt.Errorf("Config.FaultTime is %v and TimeLimit is %v; each must be from 1ms to %v", c.FaultTime, c.TimeLimit, maxTime)
	case c.QuietTime < 0 || c.QuietTime > c.TimeLimit:
		return fmt.Errorf("Config.QuietTime is %v; it must be from 0 to the TimeLimit of %v", c.QuietTime, c.TimeLimit)
	case c.FreezeLimit < 100*time.Millisecond:
		return fmt.Errorf("Config.FreezeLimit is %v; it must be at least 100ms", c.FreezeLimit)
	case c.Faults&^allKinds != 0:
		return fmt.Errorf("Config.Faults has an unknown kind; the kinds are %v", allKinds)
	case c.Reference != nil && !slices.Equal(c.Reference.expect, c.Expect):
		return errors.New("Config.Reference is for other rules; call NewReference with the same Config.Expect")
	case len(c.Schedule) > maxSchedule:
		return fmt.Errorf("Config.Schedule has %d faults; at most %d are possible", len(c.Schedule), maxSchedule)
	}
	if _, err := parseRules(c.Expect); err != nil {
		return fmt.Errorf("Config.Expect: %w", err)
	}
	for _, t := range c.Topics {
		if t.Partitions < 0 || t.Partitions > maxPartitions {
			return fmt.Errorf("topic %q has %d partitions; from 1 to %d are possible", t.Name, t.Partitions, maxPartitions)
		}
	}
	for i, f := range c.Schedule {
		if err := f.check(c.Nodes); err != nil {
			return fmt.Errorf("Config.Schedule[%d]: %w", i, err)
		}
	}
	return c.checkServices()
}

// FaultsOf returns the faults that a seed plans: those of Schedule, and those that it draws from Faults. It returns
// nil if the Config is not valid.
func (c Config) FaultsOf(seed uint64) []Fault {
	if c.complete(true) != nil {
		return nil
	}
	return slices.Concat(c.Schedule, c.drawFaults(seed))
}

// plan returns the machines of a seed. The seed draws the speeds of network and disks.
func (c *Config) plan(seed uint64) *plan.Plan {
	const microsecond = netsim.Time(time.Microsecond)
	s := prng.New(seed).Split("machines")
	return &plan.Plan{
		Format: plan.Format, Seed: seed, Nodes: c.Nodes, Liveness: 60_000, Small: true,
		Config: plan.Config{
			SegmentBytes: 1 << 20, JournalFileBytes: 256 << 10, JournalFiles: 32, CheckpointBytes: 256 << 10, CopyBytes: 256 << 10,
			TickMillis: 50, HoldCommits: true, Quiesce: true, DiskFactor: s.Between(1, 4),
			Network: netsim.Profile{Latency: netsim.Time(s.Between(50, 500)) * microsecond, Jitter: netsim.Time(s.Between(20, 1000)) * microsecond},
		},
	}
}
