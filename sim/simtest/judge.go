package simtest

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Rule tells what a rule of Config.Expect is about.
type Rule struct {
	// Inputs and Outputs are topics. A rule about a producer alone has no inputs.
	Inputs, Outputs []string
	// ByKey is set if the rule recognizes records by their keys.
	ByKey bool
	// Compares is set for "as without faults".
	Compares bool
}

// ParseRule checks a rule for Config.Expect, such as "orders -> invoices: once by key".
func ParseRule(text string) (Rule, error) {
	r, err := appjudge.ParseRule(text)
	return Rule{Inputs: r.Inputs, Outputs: r.Outputs, ByKey: r.By.Part == "key" && !r.Compares, Compares: r.Compares}, err
}

const maxRules = 100

func parseRules(texts []string) (rules []appjudge.Rule, _ error) {
	if len(texts) > maxRules {
		return nil, fmt.Errorf("there are %d rules; at most %d are possible", len(texts), maxRules)
	}
	for _, text := range texts {
		rule, err := appjudge.ParseRule(text)
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// judge keeps the account of what the program does, and has the findings on it.
type judge struct {
	applog.Recorder
	rules []appjudge.Rule
	// starts counts the instances of each process.
	starts map[string]int
	// missing is the last answer of missingResults, when the account had missingAt events.
	missing, missingAt int
	// remarks has the findings of run.remark.
	remarks []appjudge.Finding
	// account and findings are set by judgeProgram.
	account  *applog.Log
	findings []appjudge.Finding
	// results has the verdict on each rule that the user has given. idle counts the faults that struck none's work.
	results []RuleResult
	idle    int
}

func (r *run) beginJudging() {
	r.judge = judge{Recorder: applog.NewRecorder(r.Run), rules: r.config.rules(), starts: map[string]int{}}
	for _, n := range r.Cluster.Nodes {
		n.HungUp = r.hungUp
	}
}

func (j *judge) started(process string) *applog.Instance {
	j.starts[process]++
	in := &applog.Instance{Process: process, Nth: j.starts[process], Harness: process == bodyName}
	j.Note(in, applog.Started)
	return in
}

func (j *judge) exited(in *applog.Instance, err error) {
	in.Failed = err != nil
	j.Note(in, applog.Exited)
}

// missingResults returns the number of results for which the rules still wait.
func (r *run) missingResults() int {
	j := &r.judge
	if log := j.Log(); len(j.rules) > 0 && len(log.Events) != j.missingAt {
		j.missing, j.missingAt = appjudge.MissingResults(log, j.rules), len(log.Events)
	}
	return j.missing
}

// judgeProgram fails the run with the gravest broken rule. If the run has failed already, all findings are
// warnings, and the rules count only if the program has had the time to finish.
func (r *run) judgeProgram() {
	j, failure := &r.judge, r.Violation()
	if j.account = j.Close(); r.referenceFor != 0 || failure != nil && (failure.Name == misuse || failure.Name == interrupted) {
		return
	}
	if failure != nil && failure.Name == oracle.AckMismatch {
		if j.findings = appjudge.JudgeSequences(j.account); j.findings != nil {
			return
		}
	}
	rules := j.rules
	if failure != nil && (!r.Healed() || failure.Name == processError || failure.Name == programPanic) {
		rules = nil
	}
	j.findings = appjudge.Judge(j.account, rules)
	for i := range j.findings {
		if f := &j.findings[i]; failure != nil {
			f.Warning = !f.Note
		} else if i == 0 && !f.Warning && !f.Note {
			r.Fail(oracle.Name(f.Name), "%s", f.Message)
		}
	}
	j.findings = slices.Concat(j.findings, j.remarks, r.remarks())
	r.judgeOccasions(failure != nil)
}

// warnings returns the findings that are warnings, each after its name.
func (j *judge) warnings() (texts []string) {
	for _, f := range j.findings {
		if f.Warning {
			texts = append(texts, f.Name+": "+f.String())
		}
	}
	return texts
}
