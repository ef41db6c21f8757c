// Package trial runs programs against simulated clusters, for 'reprise-sim exec'. It owns the settings,
// the feeds, the order of the seeds and the reports. Faults, supervision and judging are simtest's.
package trial

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Limits of the settings.
const (
	// MaxSeeds is the most seeds of a trial.
	MaxSeeds      = 100_000
	maxJobs       = 256
	maxRepeats    = 100
	maxProcesses  = 64
	maxNodes      = 9
	maxTopics     = 100
	maxFeeds      = 100
	maxRules      = 100
	maxPartitions = 1_000
	maxTime       = time.Hour
	maxStopTime   = 90 * time.Second
)

const (
	// defaultPartitions gives each of two instances more than one partition.
	defaultPartitions = 4
	// A run mostly waits, so a core serves several. A governor adds more if the machine has room.
	jobsPerCore, maxDefaultJobs = 3, 16
)

// Trial is a set of programs with checked settings, ready to run.
type Trial struct {
	Settings
	config  simtest.Config
	queries []query
	// compares: a rule is "as without faults".
	compares bool
	// addsJobs: jobs is only the least number of seeds that run at the same time.
	addsJobs bool
}

// New checks the settings, and reads their files. The command may be empty if a file has programs.
func New(s *Settings, command []string) (*Trial, error) {
	if err := s.complete(command); err != nil {
		return nil, err
	}
	t := &Trial{Settings: *s, config: simtest.Config{
		RealTime: true, Nodes: s.nodes, Expect: s.rules, FullTimeouts: s.fullTimeouts,
		FaultTime: s.faultTime, QuietTime: s.quietTime, TimeLimit: s.timeLimit,
	}}
	if t.jobs == 0 && !t.flags.Changed("jobs") {
		t.addsJobs = !t.mayShareState()
		t.jobs = 1
		if t.addsJobs {
			t.jobs = min(jobsPerCore*runtime.GOMAXPROCS(0), maxDefaultJobs)
		}
	}
	for _, step := range []func() error{t.checkLimits, t.planProbes, t.checkPrograms, t.parseFaults, t.parseServices, t.loadFeeds, t.parseRules, t.parseResults, t.planTopics} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (t *Trial) checkLimits() error {
	return cmp.Or(
		within("--nodes", t.nodes, 1, maxNodes),
		within("--instances", t.main.instances, 1, maxProcesses),
		within("--jobs", t.jobs, 1, maxJobs),
		within("--repeat", t.repeats, 0, maxRepeats),
		within("--time-limit", t.timeLimit, time.Second, maxTime),
		within("--fault-time", cmp.Or(t.faultTime, time.Second), time.Millisecond, t.timeLimit),
		within("--start-time", t.startTime, time.Millisecond, maxTime),
		within("--stop-time", t.stopTime, time.Millisecond, maxStopTime),
		within("--quiet-time", t.quietTime, 0, t.timeLimit),
		within("--shrink-time", t.shrinkTime, time.Second, maxTime),
		within("the number of rules", len(t.rules), 0, maxRules),
		within("the number of feeds", len(t.feeds), 0, maxFeeds))
}

func within[N int | time.Duration](name string, value, least, most N) error {
	if value < least || value > most {
		return fmt.Errorf("%s is %v; from %v to %v are possible", name, value, least, most)
	}
	return nil
}

// planProbes gives each program its liveness probe. --liveness is for the command after --. If there is none, it is
// for each program of the file that has no URL of its own.
func (t *Trial) planProbes() error {
	if t.liveness.Period == 0 || t.liveness.Timeout == 0 || t.liveness.Failures == 0 {
		return errors.New("--liveness-period, --liveness-timeout and --liveness-failures cannot be 0")
	}
	for i := range t.programs {
		c, probe := &t.programs[i].command, t.liveness
		takesFlag := !c.Helper && (len(t.main.command.Args) == 0 || i == len(t.programs)-1)
		if c.Liveness.URL != "" || !takesFlag {
			probe.URL = c.Liveness.URL
		}
		if c.Helper && probe.URL != "" {
			return fmt.Errorf("program %s: a helper is never restarted, so it cannot have a liveness URL", t.programs[i].name)
		}
		if probe.URL != "" {
			c.Liveness = probe
		}
		probe.URL = portPlaceholder.ReplaceAllString(probe.URL, strconv.Itoa(firstPort)) // each run has its own ports
		if err := probe.Check(); err != nil {
			return fmt.Errorf("program %s: %w", t.programs[i].name, err)
		}
	}
	return nil
}

var programName = regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,49}$`)

func (t *Trial) checkPrograms() error {
	if len(t.programs) == 0 {
		return errors.New("which program? Give its command after --, as in 'reprise-sim exec -- python worker.py', or programs in --file")
	}
	if !slices.ContainsFunc(t.programs, func(p program) bool { return !p.command.Helper }) {
		return errors.New("all programs are helpers; add the one to test")
	}
	processes := 0
	for i, p := range t.programs {
		if !programName.MatchString(p.name) {
			return fmt.Errorf("%q cannot name a program: use up to 50 letters, digits, dots, dashes and underscores", p.name)
		}
		if slices.ContainsFunc(t.programs[:i], func(other program) bool { return other.name == p.name }) {
			return fmt.Errorf("two programs are called %s; give each a name of its own", p.name)
		}
		processes += p.instances
		if err := within("the number of processes", processes, 1, maxProcesses); err != nil {
			return err
		}
	}
	return t.checkPorts()
}

func (t *Trial) parseFaults() (err error) {
	kinds := "any"
	if len(t.faults) > 0 {
		kinds = "none"
	}
	if t.config.Faults, err = simtest.ParseKinds(cmp.Or(t.kinds, kinds)); err != nil {
		return fmt.Errorf("--faults: %w", err)
	}
	for _, text := range t.faults {
		f, err := simtest.ParseFault(text)
		if err := cmp.Or(err, t.checkTarget(f)); err != nil {
			return fmt.Errorf("--fault: %w", err)
		}
		t.config.Schedule = append(t.config.Schedule, f)
	}
	return nil
}

// checkTarget refuses an unknown process or node now. A run would find that out only at the fault's time.
func (t *Trial) checkTarget(f simtest.Fault) error {
	var names []string
	switch {
	case f.Kind&simtest.ProcessFaults != 0:
		for _, p := range t.programs {
			if !p.command.Helper {
				names = append(names, p.processes()...)
			}
		}
	case f.Kind&simtest.NodeFaults != 0 && !strings.Contains(f.Target, "/"):
		for i := range t.nodes {
			names = append(names, fmt.Sprint("n", i+1))
		}
	}
	if f.Target == "" || names == nil || slices.Contains(names, f.Target) {
		return nil
	}
	return fmt.Errorf("%s cannot hit %q; give one of %s", f.Kind.Text(), f.Target, strings.Join(names, ", "))
}

func (t *Trial) loadFeeds() error {
	if err := t.schemas.load(t.feeds); err != nil {
		return err
	}
	for _, f := range t.feeds {
		if err := f.load(); err != nil {
			return err
		}
		t.topic(f.topic)
	}
	return nil
}

// parseRules adds the topics of the rules, and checks that the feeds suit them.
func (t *Trial) parseRules() error {
	for _, text := range t.rules {
		rule, err := simtest.ParseRule(text)
		if err != nil {
			return fmt.Errorf("--expect: %w", err)
		}
		t.compares = t.compares || rule.Compares
		for _, name := range slices.Concat(rule.Inputs, rule.Outputs) {
			t.topic(name)
		}
		for _, f := range t.feedsOf(rule.Inputs...) {
			if at := slices.IndexFunc(f.records, func(r simtest.FeedRecord) bool { return r.Key == nil }); at >= 0 && rule.ByKey {
				return fmt.Errorf(noKey, text, at+1, f.file, f.topic)
			}
		}
	}
	return nil
}

const noKey = `the rule %q matches records by key, but record %d of %s has no key. Do one of these:
  write its lines like {"key": "order-1", "value": "..."}
  take the keys from a field of the JSON:  --feed-key %[4]s=FIELD
  take them from the start of each line:   --feed-format '%[4]s=%%k,%%v'
  match 'by field FIELD' or 'by value' in the rule`

// planTopics gives a topic without a number of partitions enough for each instance and for its feeds.
func (t *Trial) planTopics() error {
	enough := defaultPartitions
	for _, p := range t.programs {
		enough = max(enough, p.instances)
	}
	for _, topic := range t.topics {
		if err := checkTopic(topic); err != nil {
			return err
		}
		needed := 0
		for _, f := range t.feedsOf(topic.Name) {
			needed = max(needed, f.partitions())
		}
		if topic.Partitions = cmp.Or(topic.Partitions, max(enough, needed)); topic.Partitions < needed {
			return fmt.Errorf("the feed of %s names partition %d; give --topic %[1]s:%[3]d or more", topic.Name, needed-1, needed)
		}
		t.config.Topics = append(t.config.Topics, topic)
	}
	return within("the number of topics", len(t.topics), 0, maxTopics)
}

// checkTopic refuses the name and the configs that a broker would refuse.
func checkTopic(topic simtest.Topic) error {
	q := &api.CreateTopicRequest{Name: topic.Name, Partitions: 1}
	for _, name := range slices.Sorted(maps.Keys(topic.Configs)) {
		q.Configs = append(q.Configs, &api.TopicConfig{Name: name, Value: topic.Configs[name]})
	}
	if _, err := meta.Encode(api.HighestLevel, meta.Tag{}, 0, api.NewRequest(q)); err != nil {
		return fmt.Errorf("topic %q: %s", topic.Name, err.Message)
	}
	return nil
}

// Preface says how the feeds were understood, and whether anything judges the programs.
func (t *Trial) Preface() string {
	var b strings.Builder
	for _, f := range t.feeds {
		fmt.Fprintln(&b, f)
	}
	if !t.isJudged() {
		b.WriteString(unjudged)
	}
	return b.String()
}

const unjudged = "Nothing judges the program's results: without --expect or --check, lost and double records pass.\n"

func (t *Trial) isJudged() bool { return len(t.rules) > 0 || t.check.line != "" }

func (t *Trial) name() string {
	var names []string
	for _, p := range t.programs {
		names = append(names, p.name)
	}
	return strings.Join(names, "+")
}
