package trial

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Settings are what the flags and the file say. New checks them.
type Settings struct {
	flags *pflag.FlagSet
	// Seeds is A..B.
	Seeds string

	file, out                         string
	nodes, jobs, repeats              int
	noShrink, keepGoing, fullTimeouts bool
	faultTime, timeLimit, shrinkTime  time.Duration
	startTime, stopTime, quietTime    time.Duration
	kinds                             string
	results, services                 []string
	faults, rules                     []string
	before, check                     script

	scramPassword string
	// liveness has the URL for the programs without one of their own, and the times for all.
	liveness simtest.Probe

	// main is the program of the command line.
	main program
	// complete merges these flags into topics and feeds.
	topicFlags, feedFlags, formatFlags, keyFlags []string

	programs []program
	topics   []simtest.Topic
	feeds    []*feed
	schemas  schemas
}

// program is a command of which several instances run.
type program struct {
	name      string
	instances int
	command   simtest.Command
}

// script is a line for the shell, and the folder in which it runs.
type script struct{ line, dir string }

// NewSettings returns the defaults, and adds the flags that change them to a set.
func NewSettings(flags *pflag.FlagSet) *Settings {
	s := &Settings{flags: flags}
	flags.StringVar(&s.file, "file", "", "read programs and settings from this YAML `file`; flags override it")
	flags.StringVar(&s.main.name, "name", "worker", "call your program's processes `NAME`-1, NAME-2 and so on, in reports and in --fault")
	flags.IntVar(&s.main.instances, "instances", 1, "number of processes that run COMMAND")
	flags.DurationVar(&s.startTime, "start-time", time.Minute, "how long a process may take to connect to a broker, and to pass its liveness probe, after it starts")
	flags.DurationVar(&s.stopTime, "stop-time", 30*time.Second, "how long a process may take to exit after SIGTERM")
	flags.DurationVar(&s.quietTime, "quiet-time", 0, "how long your program may be idle, for example between two batches, without being taken for finished")
	flags.StringVar(&s.liveness.URL, "liveness", "", "restart a process when this `URL` keeps failing, as Kubernetes would; for example http://localhost:{port}/health")
	flags.DurationVar(&s.liveness.Period, "liveness-period", 10*time.Second, "time between two requests to the liveness URL")
	flags.DurationVar(&s.liveness.Timeout, "liveness-timeout", time.Second, "how long a process may take to answer at its liveness URL")
	flags.IntVar(&s.liveness.Failures, "liveness-failures", 3, "number of failed liveness requests in a row that restart a process")
	flags.StringVar(&s.scramPassword, "scram-password", "reprise", "the `password` that the brokers accept if your program authenticates with SCRAM")
	flags.IntVar(&s.nodes, "nodes", 3, "number of brokers in the simulated cluster")
	flags.StringArrayVar(&s.topicFlags, "topic", nil, "create the topic `NAME[:PARTITIONS]`; topics named in --feed or --expect are created anyway")
	flags.StringArrayVar(&s.feedFlags, "feed", nil, "produce the records of a file to a topic during the run: `TOPIC=FILE`")
	flags.StringArrayVar(&s.formatFlags, "feed-format", nil, "how to read a feed's lines, as in 'reprise produce': `TOPIC=FORMAT`, where FORMAT is json or a pattern such as '%k,%v'")
	flags.StringArrayVar(&s.keyFlags, "feed-key", nil, "take the keys of a feed from a field of its JSON values: `TOPIC=FIELD`")
	s.schemas.addFlags(flags)
	flags.StringArrayVar(&s.rules, "expect", nil, "check the output against this `RULE`; see above")
	flags.StringArrayVar(&s.results, "results", nil, "`NAME=COMMAND`: the shell command prints one result on each line, and rules can use NAME like a topic")
	flags.StringArrayVar(&s.services, "service", nil, "`NAME=HOST:PORT`: put a proxy that injects faults in front of this server, such as a database; {NAME} in an argument is the proxy's address")
	flags.StringVar(&s.before.line, "before", "", "run this shell `command` before each run, for example to reset a database")
	flags.StringVar(&s.check.line, "check", "", "run this shell `command` after each run; the run fails unless it exits with 0")
	flags.StringVar(&s.kinds, "faults", "", "choose random faults of these `KINDS`; any,-deploy means all but deploy (default any, or none if you give --fault)")
	flags.StringArrayVar(&s.faults, "fault", nil, "add this `FAULT` to each seed, such as kill,target=worker-1,at=3s,for=1s")
	flags.DurationVar(&s.faultTime, "fault-time", 0, "faults begin within this time; a longer time has more faults (default 6s)")
	flags.BoolVar(&s.fullTimeouts, "full-timeouts", false, "let the sessions and transactions of killed processes last until their timeouts, instead of ending them early to save time")
	flags.StringVar(&s.Seeds, "seeds", "1..20", "run the seeds `A..B`, both included")
	flags.IntVar(&s.jobs, "jobs", 0, "number of runs at the same time (default 3 for each core, and up to 32 while CPU and memory are free; 1 if the runs may share a database)")
	flags.DurationVar(&s.timeLimit, "time-limit", 10*time.Minute, "fail a run that takes longer than this")
	flags.BoolVar(&s.keepGoing, "keep-going", false, "run all seeds, even after a failure")
	flags.IntVar(&s.repeats, "repeat", 5, "run the first failed seed this many times in all, to see how often it fails")
	flags.BoolVar(&s.noShrink, "no-shrink", false, "do not shrink a failure, that is, do not search for the few faults that it needs")
	flags.DurationVar(&s.shrinkTime, "shrink-time", 2*time.Minute, "time limit for shrinking a failure")
	flags.StringVar(&s.out, "out", "", "save the HTML page and your program's output for each failed seed in this `folder` (default a temporary one)")
	return s
}

// complete reads the file, if there is one, and merges the flags and the command into its settings.
func (s *Settings) complete(command []string) error {
	if s.file != "" {
		if err := s.readFile(); err != nil {
			return err
		}
	}
	if s.main.command.Args = command; len(command) > 0 {
		s.programs = append(s.programs, s.main)
	} else if s.flags.Changed("name") {
		return errors.New("--name is for the command after --, and there is none")
	}
	for i := range s.programs {
		p := &s.programs[i]
		if p.command.Helper {
			p.instances = max(p.instances, 1)
		} else if p.instances == 0 || len(command) == 0 && s.flags.Changed("instances") {
			p.instances = s.main.instances
		}
	}
	for _, text := range s.topicFlags {
		if err := s.addTopic(text); err != nil {
			return fmt.Errorf("--topic: %w", err)
		}
	}
	return cmp.Or(s.addFeeds(),
		s.adjustFeeds("feed-format", s.formatFlags, func(f *feed, format string) { f.format = format }),
		s.adjustFeeds("feed-key", s.keyFlags, func(f *feed, field string) { f.key = field }))
}

// addTopic adds NAME or NAME:PARTITIONS.
func (s *Settings) addTopic(text string) error {
	name, number, hasNumber := strings.Cut(text, ":")
	partitions, err := strconv.Atoi(strings.TrimSpace(number))
	if hasNumber && (err != nil || partitions < 1 || partitions > maxPartitions) {
		return fmt.Errorf("%q is not NAME or NAME:PARTITIONS, with 1 to %d partitions", text, maxPartitions)
	}
	topic := s.topic(name)
	topic.Partitions = cmp.Or(partitions, topic.Partitions)
	return nil
}

// topic returns the topic of a name, which it adds if needed. The pointer is valid until the next call.
func (s *Settings) topic(name string) *simtest.Topic {
	at := slices.IndexFunc(s.topics, func(t simtest.Topic) bool { return t.Name == name })
	if at < 0 {
		at, s.topics = len(s.topics), append(s.topics, simtest.Topic{Name: name})
	}
	return &s.topics[at]
}

// addFeeds adds the feeds of the flags. They replace those that the file has for their topics.
func (s *Settings) addFeeds() error {
	var added []*feed
	for _, text := range s.feedFlags {
		topic, file, _ := strings.Cut(text, "=")
		if topic == "" || file == "" {
			return fmt.Errorf("--feed %q: it has the form TOPIC=FILE, such as orders=orders.jsonl", text)
		}
		file, err := cli.Path(file)
		if err != nil {
			return fmt.Errorf("--feed %q: %w", text, err)
		}
		s.feeds = slices.DeleteFunc(s.feeds, func(f *feed) bool { return f.topic == topic })
		added = append(added, &feed{topic: topic, file: file})
	}
	s.feeds = append(s.feeds, added...)
	return nil
}

// adjustFeeds applies the values of a flag of the form TOPIC=VALUE.
func (s *Settings) adjustFeeds(flag string, texts []string, set func(*feed, string)) error {
	for _, text := range texts {
		topic, value, _ := strings.Cut(text, "=")
		feeds := s.feedsOf(topic)
		if value == "" || len(feeds) == 0 {
			form, _ := pflag.UnquoteUsage(s.flags.Lookup(flag))
			return fmt.Errorf("--%s %q: it has the form %s, for a topic that has a feed", flag, text, form)
		}
		for _, f := range feeds {
			set(f, value)
		}
	}
	return nil
}

func (s *Settings) feedsOf(topics ...string) []*feed {
	return slices.DeleteFunc(slices.Clone(s.feeds), func(f *feed) bool { return !slices.Contains(topics, f.topic) })
}
