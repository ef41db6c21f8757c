package simtest

import "github.com/reprise-mq/reprise/sim/internal/appjudge"

// Rule tells what a rule of Config.Expect is about.
type Rule struct {
	// Inputs and Outputs are topics. A rule about a producer alone has no inputs.
	Inputs, Outputs []string
	// ByKey is set if the rule recognizes records by their keys.
	ByKey bool
}

// ParseRule checks a rule for Config.Expect, such as "orders -> invoices: once by key".
func ParseRule(text string) (Rule, error) {
	r, err := appjudge.ParseRule(text)
	return Rule{Inputs: r.Inputs, Outputs: r.Outputs, ByKey: r.By.Part == "key"}, err
}
