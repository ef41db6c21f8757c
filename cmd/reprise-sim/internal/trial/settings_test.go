package trial

import (
	"fmt"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func parse(args ...string) (*Trial, error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	s := NewSettings(flags)
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	return New(s, flags.Args())
}

func mustParse(t *testing.T, args ...string) *Trial {
	t.Helper()
	trial, err := parse(args...)
	if err != nil {
		t.Fatal(err)
	}
	return trial
}

func equal[V any](t *testing.T, what string, got, want V) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func TestDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "in.jsonl", `{"key":"k","value":"v","partition":7}`)
	got := mustParse(t, "--topic", "own:1", "--feed", "in=in.jsonl", "--expect", "in -> out: once", "--", "w")
	equal(t, "topics", got.config.Topics, []simtest.Topic{{Name: "own", Partitions: 1}, {Name: "in", Partitions: 8}, {Name: "out", Partitions: 4}})
	equal(t, "faults", got.config.Faults, simtest.AnyFaults)
	equal(t, "side by side", got.jobs > 1, true)
	equal(t, "preface", got.Preface(), "in gets 1 record; the first has key `k` and value `v`\n")
	equal(t, "preface without a judge", mustParse(t, "w").Preface(), unjudged)
	equal(t, "faults beside --fault", mustParse(t, "--fault", "kill", "w").config.Faults, 0)
	equal(t, "jobs with --before", mustParse(t, "--before", "true", "w").jobs, 1)
	equal(t, "jobs with --check", mustParse(t, "--check", "true", "w").jobs, 1)
	equal(t, "jobs that are given", mustParse(t, "--check", "true", "--jobs", "3", "w").jobs, 3)
}

func TestBadFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "in.jsonl", `{"value":"v","partition":7}`)
	for args, says := range map[string]string{
		"":                  "which program?",
		"--jobs 0 w":        "--jobs is 0",
		"--instances 0 w":   "--instances is 0",
		"--name ../a w":     "cannot name a program",
		"--topic a:0 w":     "1 to 1000 partitions",
		"--faults kil w":    "no kind of fault",
		"--fault kill,at w": "--fault: cannot read",
		"--expect a->b w":   "--expect: rule",
		"--feed in.jsonl w": "TOPIC=FILE",
		"--feed a=none w":   "the feed of a: open none",
		"--feed-key a=id w": "TOPIC=FIELD, for a topic that has a feed",

		"--liveness :{port}/health w":                   "give an HTTP address on this machine",
		"--liveness http://localhost:{port:worker-2} w": "names no process",
		"--liveness-period 0 w":                         "cannot be 0",
		"--liveness-period 1m --liveness-failures 2 w":  "must fit into 1m30s",

		"--feed a=in.jsonl --feed-key a=id w":    `record 1 has no field "id"`,
		"--feed a=in.jsonl --feed-format a=%k w": "no %v",
		"--feed a/b=in.jsonl w":                  "cannot name a topic",
		"--fault kill,target=worker w":           "one of worker-1",
		"--fault crash,target=n4 w":              "one of n1, n2, n3",
		"--feed a=in.jsonl --topic a:2 w":        "--topic a:8",
		"--feed a=in.jsonl --expect a->b:once w": "--feed-key a=FIELD",
	} {
		if _, err := parse(strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v; want %q", args, err, says)
		}
	}
}

const shop = `
seeds: 3..9
nodes: 5
faults: [kill, deploy]
check: ./audit
topics:
  - audit:1
  - {name: out, partitions: 2, configs: {cleanup.policy: compact}}
feeds:
  - {topic: in, file: in.jsonl, key: id}
expect:
  - in -> out: once by key, in order
  - "audit: once"
programs:
  - &first
    name: billing
    command: [python, w.py, 007]
    instances: 2
    env: {VERSION: 1.10}
  - <<: *first
    name: mail
    command: node m.js > log
    dir: mail
---
`

func TestFile(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "shop/shop.yaml", shop)
	write(t, "shop/in.jsonl", `{"id":1}`)
	got := mustParse(t, "--file", "shop/shop.yaml")
	env := []string{"VERSION=1.10"}
	equal(t, "programs", got.programs, []program{
		{"billing", 2, simtest.Command{Args: []string{"python", "w.py", "007"}, Env: env, Dir: "shop"}},
		{"mail", 2, simtest.Command{Args: shell("node m.js > log"), Env: env, Dir: "shop/mail"}},
	})
	equal(t, "topics", fmt.Sprint(got.config.Topics), "[{audit 1 map[]} {out 2 map[cleanup.policy:compact]} {in 4 map[]}]")
	equal(t, "rules", got.config.Expect, []string{"in -> out: once by key, in order", "audit: once"})
	equal(t, "feed", describe(got.feeds[0]), `1={"id":1}`)
	equal(t, "check", got.check, script{"./audit", "shop"})
	equal(t, "seeds, nodes, faults", fmt.Sprintln(got.Seeds, got.config.Nodes, got.config.Faults), "3..9 5 Kill|Deploy\n")
	equal(t, "command", got.commandFor(4), "reprise-sim exec --seed 4 --file shop/shop.yaml")

	write(t, "other", "x")
	got = mustParse(t, strings.Fields("--file shop/shop.yaml --nodes 1 --instances 3 --check true --expect b:once --feed in=other")...)
	equal(t, "overridden", fmt.Sprintln(got.config.Nodes, got.programs[1].instances, got.check, got.rules, describe(got.feeds[0])), "1 3 {true } [b:once] =x\n")
}

var badFiles = map[string]string{
	"# nothing":                "it is empty",
	"text":                     "line 1: expected KEY: VALUE",
	"nodes: 3\nexpects: a":     `line 2: unknown key "expects"; did you mean expect?`,
	"programs:\n- comand: a":   `line 2: unknown key "comand"; did you mean command?`,
	"feeds:\n- colour: red":    "the keys here are file, format, key, topic",
	"programs:\n- name: a":     "line 2: a program needs a command",
	"feeds: [{topic: a}]":      "a feed needs a topic and a file",
	"nodes: 3\nnodes: 4":       `line 2: "nodes" is given twice`,
	"nodes: 3\n---\nnodes: 4":  "a second document",
	"time-limit: 5":            "a time such as 30s",
	"check:":                   "line 1: the value is missing",
	"check: !env CHECK":        "is not supported",
	"programs: &a {<<: *a}":    "more than 20000 values",
	"programs: {instances: 0}": "from 1 to 64",

	"programs: {command: [w, {brokers}]}":    "put quotes around",
	"programs: [{command: a}, {command: b}]": "two programs are called worker",

	"programs: {command: w}\ntopics: {name: a, configs: {retention.ms: soon}}": `topic "a": config retention.ms cannot be`,
}

func TestBadFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, says := range badFiles {
		write(t, "f.yaml", text)
		if _, err := parse("--file", "f.yaml"); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v; want %q", text, err, says)
		}
	}
}

func FuzzFile(f *testing.F) {
	f.Add(shop)
	for text := range badFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := NewSettings(pflag.NewFlagSet("", pflag.ContinueOnError))
		if s.parseFile([]byte(text)) == nil && slices.ContainsFunc(s.programs, func(p program) bool { return len(p.command.Args) == 0 }) {
			t.Errorf("a program without a command: %+v", s.programs)
		}
	})
}

func TestCommandSurvivesAShell(t *testing.T) {
	command := []string{"--", "w", "", "it's", `a\b`, "~", "$HOME", "{a,b}", "*", "two\nlines", "--seeds", "é"}
	kept := []string{"--expect", "a -> b: once, in order", "--expect", "c: once", "--full-timeouts"}
	trial := mustParse(t, slices.Concat(kept, strings.Fields("--seeds 1..9 --keep-going --faults node --fault pause"), command)...)
	kill := simtest.Fault{Kind: simtest.Kill}
	out, err := exec.Command("sh", "-c", `printf '%s\0' `+trial.commandWith(7, []simtest.Fault{kill})).Output()
	want := slices.Concat(strings.Fields("reprise-sim exec --seed 7"), kept, strings.Fields("--no-shrink --faults none --fault "+kill.Text()), command, []string{""})
	equal(t, fmt.Sprint("the shell's words, with error ", err), strings.Split(string(out), "\x00"), want)
}
