package appjudge

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Rule says how many results each input record must have.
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
}

// Identity is the part of a record that an input and its result have in common.
type Identity struct {
	// Part is "key", "value", "header" or "field".
	Part string
	// Name is the name of the header, or the path of the JSON field, with dots.
	Name string
}

const maxRuleBytes = 1000

var (
	arrowPattern    = regexp.MustCompile(`->|=>|→`)
	topicPattern    = regexp.MustCompile(`^[\w.-]{1,249}$`)
	countPattern    = regexp.MustCompile(`(?i)^(?:exactly[ _-]|at[ _-](least|most)[ _-])?once\b`)
	identityPattern = regexp.MustCompile(`(?i)^by (?:(key|value)\b|(header|field) ([^ ,]+))`)
	orderPattern    = regexp.MustCompile(`(?i)^(?:and )?in[ _-]order\b`)
	outboxPattern   = regexp.MustCompile(`(?i)^via[ _-]outbox\b`)
)

// ParseRule reads a rule of at most 1,000 bytes:
//
//	[IN ->] OUT: once|at least once|at most once [by key|value|header NAME|field PATH][, in order][, via outbox]
//
// IN and OUT are topics, separated by commas. The default is "by key".
func ParseRule(text string) (Rule, error) {
	if len(text) > maxRuleBytes {
		return Rule{}, fmt.Errorf("a rule has %d bytes; the limit is %d", len(text), maxRuleBytes)
	}
	var r Rule
	if err := r.parse(strings.Join(strings.Fields(text), " ")); err != nil {
		return Rule{}, fmt.Errorf("rule %q: %w; a rule looks like 'orders -> invoices: once by key'", text, err)
	}
	return r, nil
}

// String returns the rule as ParseRule reads it.
func (r Rule) String() string {
	text := strings.Join(r.Outputs, ", ") + ": "
	if len(r.Inputs) > 0 {
		text = strings.Join(r.Inputs, ", ") + " -> " + text
	}
	if !r.AtMostOnce {
		text += "at least "
	} else if !r.AtLeastOnce {
		text += "at most "
	}
	if text += "once by " + r.By.String(); r.InOrder {
		text += ", in order"
	}
	if r.ViaOutbox {
		text += ", via outbox"
	}
	return text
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
	return r.parseClauses(strings.TrimSpace(clauses))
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

func (r *Rule) parseClauses(rest string) error {
	take := func(pattern *regexp.Regexp) []string {
		match := pattern.FindStringSubmatch(rest)
		if match != nil {
			rest = strings.TrimLeft(rest[len(match[0]):], " ,")
		}
		return match
	}
	count := take(countPattern)
	if count == nil {
		return errors.New(`"once", "at least once" or "at most once" must follow the colon`)
	}
	r.AtLeastOnce, r.AtMostOnce = !strings.EqualFold(count[1], "most"), !strings.EqualFold(count[1], "least")
	r.InOrder, r.By = take(orderPattern) != nil, Identity{Part: "key"}
	if by := take(identityPattern); by != nil {
		r.By = Identity{Part: strings.ToLower(by[1] + by[2]), Name: by[3]}
	}
	r.ViaOutbox = take(outboxPattern) != nil
	r.InOrder = r.InOrder || take(orderPattern) != nil
	if r.ViaOutbox = r.ViaOutbox || take(outboxPattern) != nil; rest != "" {
		return fmt.Errorf(`expected "by key", "by value", "by header NAME", "by field PATH", "in order" or "via outbox", but found %q`, rest)
	}
	if r.By.Part == "field" && slices.Contains(r.By.path(), "") {
		return fmt.Errorf("%q is not a path such as order.id", r.By.Name)
	}
	return nil
}

// path returns the steps to a field. It accepts the prefixes of JSONPath and jq.
func (by Identity) path() []string {
	return strings.Split(strings.TrimPrefix(strings.TrimPrefix(by.Name, "$."), "."), ".")
}
