package trial

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// manySeeds is the number of seeds with random faults that must give each rule an occasion. Fewer may miss one of
// several programs by chance, and faults that the user has aimed may be meant for one rule only.
const manySeeds = 10

// gravity orders the states of a rule. A trial has the gravest that any seed has.
var gravity = []checker.State{checker.Unproven, checker.Untested, checker.Kept, checker.Broken}

// rules returns what all seeds together have shown of each rule.
func (s *Summary) rules() (total []simtest.RuleResult) {
	for _, o := range s.outcomes {
		for i, r := range o.Rules {
			if i == len(total) {
				total = append(total, simtest.RuleResult{Rule: r.Rule, State: checker.Unproven})
			}
			if r.State != checker.Unproven {
				total[i].Occasions += r.Occasions
			}
			if slices.Index(gravity, r.State) > slices.Index(gravity, total[i].State) {
				total[i].State = r.State
			}
		}
	}
	return total
}

// requireOccasions returns an error if a whole search has left a rule untested.
func (s *Summary) requireOccasions() error {
	if !s.drawsFaults || len(s.outcomes) < manySeeds || s.Failed() {
		return nil
	}
	for _, r := range s.rules() {
		if r.State == checker.Untested {
			return fmt.Errorf("the rule '%s' had no occasion to break in %s, so it is untested; "+
				"keep its topics busy while the faults strike", r.Rule, count(len(s.outcomes), "seed"))
		}
	}
	return nil
}

// listRules returns a line for each rule, and says what was counted.
func (s *Summary) listRules() string {
	rules := s.rules()
	if len(rules) == 0 {
		return ""
	}
	width := 0
	for _, r := range rules {
		width = max(width, len(count(r.Occasions, "occasion")))
	}
	var lines []string
	for _, r := range rules {
		state := string(r.State)
		if r.State == checker.Broken {
			state = strings.ToUpper(state)
		}
		lines = append(lines, fmt.Sprintf("%-8s  %*s  %s", state, width, count(r.Occasions, "occasion"), r.Rule))
	}
	idle := 0
	for _, o := range s.outcomes {
		idle += o.Idle
	}
	meaning := "An occasion is a fault that struck while the rule's records were under way."
	if s.faultless {
		meaning = "No faults were asked for, so an occasion is a record that the rule has judged."
	} else if idle > 0 {
		meaning += fmt.Sprintf(" %s struck no work.", count(idle, "fault"))
	}
	return "\nRules:\n" + indented(append(lines, meaning)...)
}

// untested returns a line for each rule that a seed has passed without an occasion.
func (o *Outcome) untested() (lines []string) {
	for _, r := range o.Rules {
		if r.State == checker.Untested && o.Verdict == checker.Pass {
			lines = append(lines, "untested: "+r.Rule)
		}
	}
	return lines
}

func (o *Outcome) ruleLines() (lines []string) {
	for _, r := range o.Rules {
		lines = append(lines, r.String())
	}
	return lines
}
