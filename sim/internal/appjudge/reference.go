package appjudge

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

// Learn gives each rule "as without faults" its baselines, from the accounts of runs without faults. The error
// says why such a rule can give no verdict.
//
// Without any rule, Learn returns one for each topic that the program writes regularly. Those only warn.
// The lines say what is compared.
func Learn(logs []*applog.Log, rules []Rule) (_ []Rule, lines []string, err error) {
	if slices.ContainsFunc(logs, func(log *applog.Log) bool { return log.Truncated }) {
		return nil, nil, errors.New("a run without faults is too large to judge; use a smaller input")
	}
	ref := newReference(logs)
	if len(rules) == 0 {
		rules, lines = ref.suggest()
		return rules, lines, nil
	}
	rules = slices.Clone(rules)
	for i, rule := range rules {
		if !rule.Compares {
			continue
		}
		if rules[i], err = ref.learn(rule); err != nil {
			return nil, nil, fmt.Errorf("the rule '%v' can give no verdict: %w\n%s", rule, err, ref.advise(rule))
		}
		lines = append(lines, rules[i].describeBaselines()...)
	}
	return rules, lines, nil
}

// reference has the runs without faults.
type reference struct {
	logs  []*applog.Log
	hints baseline.Hints
	// written has the topics in which the program has stored records.
	written map[string]bool
}

func newReference(logs []*applog.Log) *reference {
	ref := &reference{logs, baseline.Hints{Given: map[string]bool{}, Processes: map[string]bool{}}, map[string]bool{}}
	for _, e := range logs[0].Events {
		switch {
		case e.Kind == applog.Listed:
			ref.written[e.Partition.Topic] = true
		case !e.By.Harness:
			if ref.hints.Processes[e.By.Process] = true; e.Kind == applog.Stored {
				ref.written[e.Partition.Topic] = true
			}
		case e.Kind == applog.Stored:
			for _, r := range e.Records {
				for _, f := range baseline.Fields(r.Key, r.Value) {
					ref.hints.Given[f.Text] = true
				}
			}
		}
	}
	return ref
}

func (ref *reference) learn(rule Rule) (Rule, error) {
	hints, total := ref.hints, 0
	hints.Ignored, rule.baselines = rule.Ignored, nil
	for _, topic := range rule.Outputs {
		if part := rule.missingKey(visibleIn(ref.logs[0], topic)); part != "" {
			return rule, fmt.Errorf("the results in %s have no %s; name what identifies them, as in 'by field id'", topic, part)
		}
		var runs [][]baseline.Result
		for _, log := range ref.logs {
			runs = append(runs, rule.views(rule.resultsIn(log, topic)))
		}
		b, err := baseline.New(runs, hints)
		if err == nil && rule.LastValue && len(b.Results) > 0 && !rule.comparesValues(b) {
			err = fmt.Errorf("their last values differ in %s", fieldList(b.LeftOut))
		}
		if err != nil {
			return rule, fmt.Errorf("%s is too irregular in runs without faults: %w", topic, err)
		}
		rule.baselines, total = append(rule.baselines, b), total+len(b.Results)
	}
	if total == 0 {
		return rule, fmt.Errorf("without faults, nothing was written to %s", strings.Join(rule.Outputs, " or "))
	}
	rule.overwrites = rule.LastValue && !slices.ContainsFunc(rule.baselines, ref.mayAccumulate)
	return rule, nil
}

// mayAccumulate reports whether a value has a number, or any other field that is in no input.
func (ref *reference) mayAccumulate(b *baseline.Baseline) bool {
	// A text that all results share, such as their type, sums nothing up.
	results := map[[2]string]int{}
	for _, r := range b.Results {
		for _, f := range b.Kept(r) {
			results[[2]string{f.Name, f.Text}]++
		}
	}
	isComputed := func(f baseline.Field) bool {
		isConstant := len(b.Results) > 1 && results[[2]string{f.Name, f.Text}] == len(b.Results)
		return strings.HasPrefix(f.Name, "value") && (baseline.IsNumber(f.Text) || !ref.hints.Given[f.Text] && !isConstant)
	}
	return slices.ContainsFunc(b.Results, func(r baseline.Result) bool { return slices.ContainsFunc(b.Kept(r), isComputed) })
}

// missingKey returns the part by which a rule tells results apart if none of them has it, or else "".
// Records without keys may be the updates of one total, but rows may not.
func (r Rule) missingKey(results []*record) string {
	switch {
	case len(results) == 0 || slices.ContainsFunc(results, func(result *record) bool { return r.view(result).Key != nil }):
	case r.By.Part != "":
		return r.By.String()
	case r.LastValue && len(results) > 1 && results[0].IsRow():
		return "key"
	}
	return ""
}

// comparesValues reports whether a baseline of last values has kept their keys, and more than their keys.
func (r Rule) comparesValues(b *baseline.Baseline) bool {
	isKey := func(name string) bool { return strings.HasPrefix(name, "key") }
	isValue := func(name string) bool { return !isKey(name) && name != "value."+strings.Join(r.By.path(), ".") }
	return len(b.LeftOut) == 0 || !slices.ContainsFunc(b.LeftOut, isKey) && slices.ContainsFunc(b.Compared, isValue)
}

// advise returns what to try in place of a rule that can give no verdict.
func (ref *reference) advise(rule Rule) string {
	if other, err := ref.learn(lastValueRule(rule.Outputs...)); err == nil {
		return fmt.Sprintf("The last value of each key is regular; try '%v'", other)
	}
	return fmt.Sprintf("The program writes to: %s. Give it the same, finite input in each run, or use a rule such as 'IN -> OUT: once by key'",
		list(slices.Sorted(maps.Keys(ref.written))))
}

func lastValueRule(topics ...string) Rule {
	return Rule{Outputs: topics, Compares: true, AtLeastOnce: true, LastValue: true}
}

// frameworkTopic matches the topics in which stream processors keep their own state.
var frameworkTopic = regexp.MustCompile(`changelog|repartition`)

// suggest returns the strictest rule that the runs keep, for each topic.
func (ref *reference) suggest() (rules []Rule, lines []string) {
	for _, topic := range slices.DeleteFunc(slices.Sorted(maps.Keys(ref.written)), frameworkTopic.MatchString) {
		rule, err := ref.learn(Rule{Outputs: []string{topic}, Compares: true, AtLeastOnce: true, AtMostOnce: true})
		if other, otherErr := ref.learn(lastValueRule(topic)); err != nil && otherErr == nil {
			rule, err = other, nil
		}
		if err != nil {
			lines = append(lines, "Not compared: "+err.Error())
			continue
		}
		rule.Suggested = true
		rules, lines = append(rules, rule), append(lines, rule.describeBaselines()...)
	}
	return rules, lines
}

func (r Rule) describeBaselines() (lines []string) {
	for i, b := range r.baselines {
		what := "results"
		if r.LastValue {
			what = "last values"
		}
		line := fmt.Sprintf("%s in %s without faults: %d; compared: %s", what, r.Outputs[i], len(b.Results), fieldList(b.Compared))
		if len(b.LeftOut) > 0 {
			line += "; left out: " + fieldList(b.LeftOut)
		}
		lines = append(lines, line)
	}
	return lines
}

func fieldList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote([]byte(name))
	}
	return list(quoted)
}

// resultsIn returns the records of a topic that a rule compares, in the order in which they were stored.
func (r Rule) resultsIn(log *applog.Log, topic string) []*record {
	records := visibleIn(log, topic)
	if !r.LastValue {
		return records
	}
	latest := map[string]*record{}
	for _, result := range records {
		latest[string(r.view(result).Key)] = result
	}
	return slices.DeleteFunc(records, func(result *record) bool { return latest[string(r.view(result).Key)] != result || result.Value == nil })
}

func visibleIn(log *applog.Log, topic string) (records []*record) {
	for _, p := range slices.SortedFunc(maps.Keys(log.Stored), applog.Partition.Compare) {
		if p.Topic == topic {
			records = append(records, log.Stored[p]...)
		}
	}
	records = slices.DeleteFunc(records, func(r *record) bool { return !r.Visible() })
	slices.SortStableFunc(records, func(a, b *record) int { return cmp.Compare(a.Batch.Stored.Index, b.Batch.Stored.Index) })
	return records
}

// view returns what a rule compares of a record. The part that "by" names takes the place of the key.
func (r Rule) view(result *record) baseline.Result {
	if r.By.Part == "" {
		return baseline.Result{Key: result.Key, Value: result.Value}
	}
	var view baseline.Result
	r.By.typed = true // all runs write the same types
	if id, found := r.By.of(result); found {
		view.Key = []byte(id)
	}
	if r.LastValue {
		view.Value = result.Value
	}
	return view
}

func (r Rule) views(records []*record) []baseline.Result {
	views := make([]baseline.Result, len(records))
	for i, result := range records {
		views[i] = r.view(result)
	}
	return views
}
