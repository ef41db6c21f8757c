package trial

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/yamlfile"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const maxFileBytes = 1 << 20

// flagKeys are the keys of the file that stand for the flags of their names.
var flagKeys = []string{
	"seeds", "nodes", "instances", "start-time", "stop-time", "expect", "before", "check", "faults", "fault", "fault-time",
	"quiet-time", "full-timeouts", "jobs", "time-limit", "keep-going", "repeat", "no-shrink", "shrink-time", "scram-password",
	"liveness", "liveness-period", "liveness-timeout", "liveness-failures",
}

func (s *Settings) readFile() error {
	text, err := cli.ReadText(s.file, maxFileBytes)
	if err != nil {
		return err
	}
	if err := s.parseFile(text); err != nil {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	if !s.flags.Changed("before") {
		s.before.dir = filepath.Dir(s.file)
	}
	if !s.flags.Changed("check") {
		s.check.dir = filepath.Dir(s.file)
	}
	return nil
}

func (s *Settings) parseFile(text []byte) error {
	root, err := yamlfile.Parse(text)
	if err != nil {
		return err
	}
	keys := yamlfile.Fields{"programs": yamlfile.List(s.readProgram), "topics": yamlfile.List(s.readTopic), "feeds": yamlfile.List(s.readFeed), "schemas": yamlfile.List(s.readSchemas)}
	for _, name := range flagKeys {
		keys[name] = flagValue(s.flags.Lookup(name))
	}
	keys["results"], keys["services"] = flagValue(s.flags.Lookup("results")), flagValue(s.flags.Lookup("service"))
	return keys.Read(root)
}

// flagValue sets a flag, unless the command line has done so.
func flagValue(f *pflag.Flag) yamlfile.Reader {
	set := func(text string) error {
		if !f.Changed && f.Value.Set(text) != nil {
			examples := map[string]string{"int": "a whole number", "bool": "true or false", "duration": "a time such as 30s"}
			return fmt.Errorf("%s is %q; give %s", f.Name, text, examples[f.Value.Type()])
		}
		return nil
	}
	switch f.Name {
	case "expect", "fault":
		return yamlfile.List(yamlfile.Phrases(set))
	case "results", "service":
		return yamlfile.Pairs(func(name, value string) error { return set(name + "=" + value) })
	case "faults":
		return func(n *yaml.Node) error {
			var kinds []string
			if err := yamlfile.Words(&kinds)(n); err != nil {
				return err
			}
			return set(cmp.Or(strings.Join(kinds, ","), "none"))
		}
	}
	return yamlfile.Scalar(set)
}

func (s *Settings) readProgram(n *yaml.Node) error {
	p := program{name: "worker", command: simtest.Command{Dir: filepath.Dir(s.file)}}
	c := &p.command
	err := yamlfile.Fields{
		"name": yamlfile.Word(&p.name), "instances": yamlfile.Number(&p.instances, maxProcesses), "dir": s.path(&c.Dir),
		"command": commandLine(&c.Args), "helper": yamlfile.Boolean(&c.Helper), "liveness": yamlfile.Word(&c.Liveness.URL),
		"env": yamlfile.Pairs(func(name, value string) error {
			c.Env = append(c.Env, name+"="+value)
			return nil
		}),
	}.Read(n)
	if err == nil && len(c.Args) == 0 {
		return yamlfile.ErrorAt(n, errors.New("a program needs a command"))
	}
	s.programs = append(s.programs, p)
	return err
}

// commandLine reads a list of arguments, or a line for the shell.
func commandLine(args *[]string) yamlfile.Reader {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.ScalarNode {
			return yamlfile.Words(args)(n)
		}
		return yamlfile.Scalar(func(line string) error {
			*args = shell(line)
			return nil
		})(n)
	}
}

func shell(line string) []string { return []string{"sh", "-c", line} }

func (s *Settings) readTopic(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		return yamlfile.Scalar(s.addTopic)(n)
	}
	t := simtest.Topic{Configs: map[string]string{}}
	err := yamlfile.Fields{
		"name": yamlfile.Word(&t.Name), "partitions": yamlfile.Number(&t.Partitions, maxPartitions),
		"configs": yamlfile.Pairs(func(name, value string) error {
			t.Configs[name] = value
			return nil
		}),
	}.Read(n)
	if err == nil && t.Name == "" {
		return yamlfile.ErrorAt(n, errors.New("a topic needs a name"))
	}
	*s.topic(t.Name) = t
	return err
}

func (s *Settings) readFeed(n *yaml.Node) error {
	f := &feed{}
	err := yamlfile.Fields{"topic": yamlfile.Word(&f.topic), "file": s.path(&f.file), "format": yamlfile.Word(&f.format), "key": yamlfile.Word(&f.key)}.Read(n)
	if err == nil && (f.topic == "" || f.file == "") {
		return yamlfile.ErrorAt(n, errors.New("a feed needs a topic and a file"))
	}
	s.feeds = append(s.feeds, f)
	return err
}

// path reads a path that is relative to the file.
func (s *Settings) path(to *string) yamlfile.Reader {
	return yamlfile.Scalar(func(text string) (err error) {
		if !filepath.IsAbs(text) && !strings.HasPrefix(text, "~") {
			text = filepath.Join(filepath.Dir(s.file), text)
		}
		*to, err = cli.Path(text)
		return err
	})
}
