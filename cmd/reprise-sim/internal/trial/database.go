package trial

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// query is a command whose lines are results.
type query struct {
	name string
	script
}

// parseResults must follow parseRules, which takes each name in a rule for a topic.
func (t *Trial) parseResults() error {
	for _, text := range t.results {
		name, line, _ := strings.Cut(text, "=")
		isConfigured := func(topic simtest.Topic) bool { return topic.Name == name && topic.Partitions+len(topic.Configs) > 0 }
		switch {
		case checkTopic(simtest.Topic{Name: name}) != nil || strings.TrimSpace(line) == "":
			return fmt.Errorf(`--results %.60q: it has the form NAME=COMMAND, such as 'invoices=psql -Atc "select id from invoices"'`, text)
		case len(t.feedsOf(name)) > 0 || slices.ContainsFunc(t.queries, func(q query) bool { return q.name == name }):
			return fmt.Errorf("--results: a feed or other results have the name %s; choose another", name)
		case slices.ContainsFunc(t.topics, isConfigured):
			return fmt.Errorf("--results: a topic has the name %s; choose another", name)
		case t.isJudged() && !t.hasRuleOn(name):
			return fmt.Errorf("--results: no rule judges %s; add one such as --expect '%[1]s: as without faults'", name)
		}
		q := query{name, script{line: line}}
		if !t.flags.Changed("results") {
			q.dir = filepath.Dir(t.file)
		}
		t.queries = append(t.queries, q)
		t.topics = slices.DeleteFunc(t.topics, func(topic simtest.Topic) bool { return topic.Name == name })
	}
	return nil
}

func (t *Trial) hasRuleOn(name string) bool {
	return slices.ContainsFunc(t.rules, func(text string) bool {
		rule, _ := simtest.ParseRule(text) // parseRules has seen it
		return slices.Contains(rule.Inputs, name) || slices.Contains(rule.Outputs, name)
	})
}

// parseServices must follow parseFaults, because it checks the faults of services.
func (t *Trial) parseServices() error {
	var targets []string
	for _, text := range t.services {
		s, err := simtest.ParseService(text)
		if err != nil {
			return fmt.Errorf("--service: %w", err)
		}
		if slices.Contains(targets, s.Name) {
			return fmt.Errorf("--service: two services are called %s", s.Name)
		}
		t.config.Services, targets = append(t.config.Services, s), append(targets, s.Name)
	}
	targets = append(targets, t.processNames()...)
	for _, f := range append([]simtest.Fault{{Kind: t.config.Faults}}, t.config.Schedule...) {
		switch {
		case f.Kind == 0 || f.Kind&^simtest.ServiceFaults != 0:
		case len(t.services) == 0:
			return fmt.Errorf("the fault %s needs a service; give --service NAME=HOST:PORT", f.Kind.Text())
		case f.Target != "" && !slices.Contains(targets, f.Target):
			return fmt.Errorf("--fault: %s cannot hit %q; give one of %s", f.Kind.Text(), f.Target, strings.Join(targets, ", "))
		}
	}
	return nil
}

// mayShareState reports whether the runs may have a database in common.
func (t *Trial) mayShareState() bool {
	return t.before.line != "" || t.check.line != "" || len(t.results)+len(t.services) > 0
}
