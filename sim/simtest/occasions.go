package simtest

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/plan"
)

// RuleResult is what a run has shown of a rule of Config.Expect.
type RuleResult struct {
	Rule string `json:"rule"`
	// State is Kept, Broken or Untested. It is Unproven if the run has failed for another reason than its rules.
	State checker.State `json:"state"`
	// Occasions is how often the rule could have been broken: the number of faults that struck while its records
	// were under way. In a run that was to have no faults, it is the number of records that the rule has judged.
	Occasions int `json:"occasions"`
}

// String returns a text such as "rule 'invoices: once by key': kept, 3 occasions".
func (r RuleResult) String() string {
	if r.Occasions == 1 {
		return fmt.Sprintf("rule '%s': %s, 1 occasion", r.Rule, r.State)
	}
	return fmt.Sprintf("rule '%s': %s, %d occasions", r.Rule, r.State, r.Occasions)
}

// strikes has the times and targets of the faults that have struck.
type strikes struct {
	all []appjudge.Strike
	// index has the place of each fault in all.
	index map[*plan.Fault]int
}

// addStrike notes a fault that begins now. Until its end is logged, its planned length counts.
func (j *injector) addStrike(kind Kind, p *plan.Fault) {
	r, s := j.run, &j.strikes
	length := env.Time(p.Length) * env.Millisecond
	if kind == Backlog {
		length = env.Time(maxTime) // its records wait until the program begins
	}
	if s.index == nil {
		s.index = map[*plan.Fault]int{}
	}
	s.index[p] = len(s.all)
	s.all = append(s.all, appjudge.Strike{
		From: r.worldTime(), To: r.worldTime() + length,
		HeldProduce: kinds[kind].moment&beforeProduce != 0 && r.ruledWork,
	})
}

// LogFault also tells the judge whom a fault has hit, and when it has ended.
func (r *run) LogFault(p *plan.Fault, target string, phase histories.Phase) {
	r.Stage.LogFault(p, target, phase)
	s := &r.faults.strikes
	i, known := s.index[p]
	if !known {
		return
	}
	if target != bodyName && r.find(target) != nil {
		s.all[i].Process = target
	}
	if phase == histories.End {
		s.all[i].To = r.worldTime()
	}
}

// judgeOccasions completes the findings with the verdict on each rule that the user has given. failed says that
// the run had failed before its rules were judged.
func (r *run) judgeOccasions(failed bool) {
	j := &r.judge
	rules := slices.DeleteFunc(slices.Clone(j.rules), func(rule appjudge.Rule) bool { return rule.Suggested })
	faults := r.faults.strikes.all
	for i, f := range faults {
		if healedAt := r.faults.healedAt; healedAt > f.From {
			faults[i].To = min(f.To, healedAt)
		}
	}
	trial := appjudge.CountOccasions(j.account, rules, faults)
	if r.Violation() == nil {
		j.findings = append(j.findings, trial.Notes...)
	}
	j.idle = trial.Idle
	asksForFaults := r.config.Faults != 0 || r.faults.tally.planned != 0
	for i, rule := range rules {
		result := RuleResult{Rule: rule.String(), State: checker.Kept, Occasions: trial.Occasions[i]}
		if !asksForFaults {
			result.Occasions = trial.Records[i]
		}
		breaks := func(f appjudge.Finding) bool { return f.Rule == result.Rule }
		switch {
		case failed || j.account.Truncated:
			result.State = checker.Unproven
		case slices.ContainsFunc(j.findings, breaks):
			result.State = checker.Broken
			result.Occasions = max(result.Occasions, 1) // a rule can break without any fault
		case result.Occasions == 0:
			result.State = checker.Untested
		}
		j.results = append(j.results, result)
	}
}

// weakness says why a run that has passed proves nothing. It returns nil if the run has tested something.
func (o *outcome) weakness() (reasons []string) {
	if o.name != "" {
		return nil
	}
	if o.tally.planned != 0 && o.tally.count == 0 {
		return []string{"no fault struck"}
	}
	for _, r := range o.rules {
		if r.State != checker.Untested {
			return nil
		}
		reasons = append(reasons, fmt.Sprintf("the rule '%s' had no occasion to break", r.Rule))
	}
	if reasons != nil && o.tally.count > 0 {
		reasons = append(reasons, "the faults struck no work: no record that a rule looks at was under way")
	}
	return reasons
}

// addOccasions adds the occasions of another run to those of runs that have passed.
func addOccasions(total, seed []RuleResult) []RuleResult {
	if total == nil {
		return slices.Clone(seed)
	}
	for i, r := range seed {
		total[i].Occasions += r.Occasions
		if total[i].State == checker.Untested && total[i].Occasions > 0 {
			total[i].State = checker.Kept
		}
	}
	return total
}
