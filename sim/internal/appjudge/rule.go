package appjudge

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

// Rule says how many results each input record must have, or that the results are those of runs without faults.
type Rule struct {
	// Inputs is empty in a rule about a producer's output alone. A result may be in any of the Outputs.
	// No topic is named twice.
	Inputs, Outputs []string
	// AtLeastOnce and AtMostOnce are both set for "once".
	AtLeastOnce, AtMostOnce bool
	By                      Identity
	InOrder                 bool
	// ViaOutbox: the program saves its work outside the cluster, so it may commit before it produces.
	ViaOutbox bool

	// Compares is set for "as without faults". By is then zero if whole records are compared.
	Compares bool
	// LastValue: only the last record of each key counts.
	LastValue bool
	// Ignored has the paths of fields that are not compared.
	Ignored []string
	// Suggested: the user has not given the rule, so it only warns.
	Suggested bool
	// baselines has one for each of the Outputs, after Learn.
	baselines []*baseline.Baseline
	// overwrites: the last values only repeat parts of inputs, so none of them builds on an earlier one.
	overwrites bool
}

// LastValues returns the number of keys that a rule 'last value' compares, after Learn. Otherwise it returns 0.
func (r Rule) LastValues() (keys int) {
	for _, b := range r.baselines {
		if r.LastValue {
			keys += len(b.Results)
		}
	}
	return keys
}

// Identity is the part of a record that an input and its result have in common.
type Identity struct {
	// Part is "key", "value", "header" or "field".
	Part string
	// Name is the name of the header, or the path of the JSON field, with dots.
	Name string
	// learned replaces both, unless it is nil.
	learned *learnedIdentity
	// typed: the type of a decoded key or value is a part of it.
	typed bool
}

type learnedIdentity func(*record) (id string, found bool)

const maxRuleBytes = 1000

var (
	arrowPattern    = regexp.MustCompile(`->|=>|→`)
	topicPattern    = regexp.MustCompile(`^[\w.-]{1,249}$`)
	countPattern    = regexp.MustCompile(`(?i)^(?:exactly[ _-]|at[ _-](least|most)[ _-])?once\b`)
	identityPattern = regexp.MustCompile(`(?i)^by (?:(key|value)\b|(header|field) ([^ ,]+))`)
	orderPattern    = regexp.MustCompile(`(?i)^(?:and )?in[ _-]order\b`)
	comparePattern  = regexp.MustCompile(`(?i)^as[ _-]without[ _-]faults\b`)
	lastPattern     = regexp.MustCompile(`(?i)^last[ _-]values?\b`)
	ignorePattern   = regexp.MustCompile(`(?i)^ignoring ([^ ,].*?)(?:[ ,]+(via[ _-]outbox))?$`)
	outboxPattern   = regexp.MustCompile(`(?i)^via[ _-]outbox\b`)
	// clausePattern finds a clause among ignored fields, where "last value" would leave out the whole value.
	clausePattern = regexp.MustCompile(`(?i)\b(last values?|(exactly|at least|at most) once|by (key|value|header|field)|in order|via outbox)\b`)
)

// ParseRule reads a rule of at most 1,000 bytes:
//
//	[IN ->] OUT: once|at least once|at most once [by key|value|header NAME|field PATH][, in order][, via outbox]
//	[IN ->] OUT: as without faults[, at least once|, last value] [by ...][, via outbox][, ignoring FIELD...]
//
// IN and OUT are topics, separated by commas. The default of the first form is "by key".
func ParseRule(text string) (Rule, error) {
	if len(text) > maxRuleBytes {
		return Rule{}, fmt.Errorf("a rule has %d bytes; the limit is %d", len(text), maxRuleBytes)
	}
	var r Rule
	if err := r.parse(strings.Join(strings.Fields(text), " ")); err != nil {
		return Rule{}, fmt.Errorf("rule %q: %w; a rule looks like 'orders -> invoices: once by key' or 'invoices: as without faults'", text, err)
	}
	return r, nil
}

// String returns the rule as ParseRule reads it.
func (r Rule) String() string {
	text := strings.Join(r.Outputs, ", ") + ": "
	if len(r.Inputs) > 0 {
		text = strings.Join(r.Inputs, ", ") + " -> " + text
	}
	if text += r.demand(); r.By.Part != "" {
		text += " by " + r.By.String()
	}
	if r.InOrder {
		text += ", in order"
	}
	if r.ViaOutbox {
		text += ", via outbox"
	}
	if len(r.Ignored) > 0 {
		text += ", ignoring " + strings.Join(r.Ignored, ", ")
	}
	return text
}

func (r Rule) demand() string {
	switch {
	case r.LastValue:
		return "as without faults, last value"
	case r.Compares && !r.AtMostOnce:
		return "as without faults, at least once"
	case r.Compares:
		return "as without faults"
	case !r.AtMostOnce:
		return "at least once"
	case !r.AtLeastOnce:
		return "at most once"
	}
	return "once"
}

// String returns words such as "key" or "field order.id".
func (by Identity) String() string { return strings.TrimSpace(by.Part + " " + by.Name) }

func (r *Rule) parse(text string) (err error) {
	topics, clauses, found := strings.Cut(text, ":")
	sides := arrowPattern.Split(topics, -1)
	switch {
	case !utf8.ValidString(text) || strings.ContainsFunc(text, func(c rune) bool { return !unicode.IsPrint(c) }):
		return errors.New("it has an unprintable character")
	case !found:
		return errors.New("a colon must follow the topics")
	case len(sides) > 2:
		return errors.New("it has several arrows, but each step of a chain needs a rule of its own")
	case len(sides) == 2:
		if r.Inputs, err = parseTopics(sides[0], nil); err != nil {
			return err
		}
	}
	if r.Outputs, err = parseTopics(sides[len(sides)-1], r.Inputs); err != nil {
		return err
	}
	rest, parse := words(strings.TrimSpace(clauses)), r.parseCount
	if r.Compares = rest.take(comparePattern) != nil; r.Compares {
		parse = r.parseComparison
	}
	if err = parse(rest); err == nil && r.By.Part == "field" && slices.Contains(r.By.path(), "") {
		return fmt.Errorf("%q is not a path such as order.id", r.By.Name)
	}
	return err
}

func parseTopics(list string, taken []string) (topics []string, _ error) {
	for name := range strings.SplitSeq(strings.ReplaceAll(list, "|", ","), ",") {
		switch name = strings.TrimSpace(name); {
		case name == "":
			return nil, errors.New("a topic is missing")
		case !topicPattern.MatchString(name):
			return nil, fmt.Errorf("%q is not a topic name (up to 249 letters, digits, '.', '_' and '-')", name)
		case slices.Contains(topics, name) || slices.Contains(taken, name):
			return nil, fmt.Errorf("it names the topic %s twice", name)
		}
		topics = append(topics, name)
	}
	return topics, nil
}

// words is the unread end of a rule.
type words string

// take removes a clause from the start, and returns its submatches, or nil.
func (w *words) take(pattern *regexp.Regexp) []string {
	match := pattern.FindStringSubmatch(string(*w))
	if match != nil {
		*w = words(strings.TrimLeft(string(*w)[len(match[0]):], " ,"))
	}
	return match
}

func (r *Rule) takeCount(rest *words) bool {
	count := rest.take(countPattern)
	if count != nil {
		r.AtLeastOnce, r.AtMostOnce = !strings.EqualFold(count[1], "most"), !strings.EqualFold(count[1], "least")
	}
	return count != nil
}

func (r *Rule) takeIdentity(rest *words) {
	if by := rest.take(identityPattern); by != nil {
		r.By = Identity{Part: strings.ToLower(by[1] + by[2]), Name: by[3]}
	}
}

func (r *Rule) parseCount(rest words) error {
	if !r.takeCount(&rest) {
		return errors.New(`"as without faults", "once", "at least once" or "at most once" must follow the colon`)
	}
	r.InOrder, r.By = rest.take(orderPattern) != nil, Identity{Part: "key"}
	r.takeIdentity(&rest)
	r.ViaOutbox = rest.take(outboxPattern) != nil
	r.InOrder = r.InOrder || rest.take(orderPattern) != nil
	if r.ViaOutbox = r.ViaOutbox || rest.take(outboxPattern) != nil; rest != "" {
		return fmt.Errorf(`expected "by key", "by value", "by header NAME", "by field PATH", "in order" or "via outbox", but found %q`, rest)
	}
	return nil
}

func (r *Rule) parseComparison(rest words) error {
	r.LastValue = rest.take(lastPattern) != nil
	if r.AtLeastOnce, r.AtMostOnce = true, !r.LastValue; !r.LastValue && r.takeCount(&rest) && !r.AtLeastOnce {
		return errors.New(`"at most once" accepts any loss, so it cannot follow "as without faults"`)
	}
	r.takeIdentity(&rest)
	r.ViaOutbox = rest.take(outboxPattern) != nil
	if ignoring := rest.take(ignorePattern); ignoring != nil {
		if clause := clausePattern.FindString(ignoring[1]); clause != "" {
			return fmt.Errorf(`only fields may follow "ignoring", but found %q`, clause)
		}
		r.Ignored = strings.FieldsFunc(ignoring[1], func(c rune) bool { return c == ' ' || c == ',' })
		r.ViaOutbox = r.ViaOutbox || ignoring[2] != ""
	}
	if rest != "" {
		return fmt.Errorf(`expected "at least once" or "last value", then "by ...", "via outbox" or "ignoring FIELD", but found %q`, rest)
	}
	return nil
}

// path returns the steps to a field. It accepts the prefixes of JSONPath and jq.
func (by Identity) path() []string {
	return strings.Split(strings.TrimPrefix(strings.TrimPrefix(by.Name, "$."), "."), ".")
}
