package access

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Mapping turns the subjects of certificates into principals, as Kafka's ssl.principal.mapping.rules does.
// The first rule that matches decides. A nil Mapping keeps every subject.
type Mapping []mappingRule

// mappingRule is RULE:PATTERN/REPLACEMENT/[LU]. Its zero value is DEFAULT.
type mappingRule struct {
	// pattern is as the operator wrote it, and whole matches only a whole subject.
	pattern, whole *regexp.Regexp
	// atEnd has the pattern as its first group, as near to the end of the subject as it can be.
	atEnd *regexp.Regexp
	// template is the replacement, in the syntax of regexp.Expand.
	template string
	// letters is "L" for lower case, "U" for upper case, or empty.
	letters string
}

// maxMappingBytes limits the text of all rules.
const maxMappingBytes = 64 << 10

// separators may stand between rules. Kafka ignores empty rules.
const separators = ", \t\r\n"

// ruleSyntax matches the first rule of a list, and the comma after it.
var ruleSyntax = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// ParseMapping reads rules in Kafka's syntax, separated by commas. An empty text gives a nil Mapping.
func ParseMapping(text string) (m Mapping, err error) {
	if len(text) > maxMappingBytes {
		return nil, fmt.Errorf("the rules have more than %d bytes", maxMappingBytes)
	}
	rest := strings.TrimLeft(text, separators)
	if rest == "" && strings.Contains(text, ",") {
		// Kafka would accept no certificate, but a nil Mapping accepts all.
		return nil, errors.New("there are only commas, and no rule")
	}
	for rest != "" {
		parts := ruleSyntax.FindStringSubmatch(rest)
		if parts == nil {
			return nil, fmt.Errorf("rule %d, at %+q, is neither DEFAULT nor RULE:PATTERN/REPLACEMENT/ with an optional L or U", len(m)+1, clip(rest))
		}
		var rule mappingRule
		if strings.HasPrefix(rest, "RULE:") {
			if rule, err = newMappingRule(parts[1], parts[2], parts[3]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(m)+1, err)
			}
		}
		m = append(m, rule)
		rest = strings.TrimLeft(rest[len(parts[0]):], separators)
	}
	return m, nil
}

func newMappingRule(pattern, replacement, letters string) (r mappingRule, err error) {
	r.letters = letters
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return r, fmt.Errorf("%w; a pattern has Go's syntax, which lacks Java's lookarounds and back references", err)
	}
	if r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err != nil {
		return r, err
	}
	if r.atEnd, err = regexp.Compile(`\A(?s:.+)(` + pattern + `)\z`); err != nil {
		return r, err
	}
	r.template, err = templateOf(replacement, r.pattern)
	return r, err
}

// replacementPart matches an escaped character, a group's number or name after $, or any other character.
var replacementPart = regexp.MustCompile(`(?s)\\(.)|\$(\d{1,9})|\$\{(\w+)\}|.`)

// templateOf translates a replacement of Java into a template of Go.
func templateOf(replacement string, pattern *regexp.Regexp) (string, error) {
	var template strings.Builder
	for _, part := range replacementPart.FindAllStringSubmatch(replacement, -1) {
		switch escaped, digits, name := part[1], part[2], part[3]; {
		case escaped != "":
			template.WriteString(strings.ReplaceAll(escaped, "$", "$$"))
		case digits != "":
			template.WriteString(groupReference(digits, pattern.NumSubexp()))
		case name != "" && pattern.SubexpIndex(name) < 0:
			return "", fmt.Errorf("the pattern has no group named %s", name)
		case part[0] == "$":
			return "", errors.New(`in the replacement, $ needs the number of a group; write \$ for the sign itself`)
		default:
			template.WriteString(part[0])
		}
	}
	return template.String(), nil
}

// groupReference returns the template for $ and digits. As in Kafka, the most digits that name a group refer to it,
// and all else is text.
func groupReference(digits string, groups int) string {
	for end := len(digits); end > 0; end-- {
		if group, _ := strconv.Atoi(digits[:end]); group <= groups {
			return fmt.Sprintf("${%d}%s", group, digits[end:])
		}
	}
	return "$$" + digits
}

// Apply returns the principal of a certificate's owner, or an error if the rules give it none.
func (m Mapping) Apply(owner Principal) (Principal, error) {
	if m == nil {
		return owner, nil
	}
	subject := strings.TrimPrefix(owner.Name, UserPrefix)
	for i, rule := range m {
		if rule.pattern == nil {
			return owner, nil
		}
		if !rule.whole.MatchString(subject) {
			continue
		}
		name := UserPrefix + rule.replace(subject)
		if !ValidPrincipal(name) || name == Everyone {
			return Principal{}, fmt.Errorf("rule %d maps the subject %q to %q, which cannot be a principal", i+1, subject, name)
		}
		return Principal{Name: name}, nil
	}
	return Principal{}, fmt.Errorf("no rule matches the subject %q", subject)
}

// replace replaces every match in a subject, as Java's String.replaceAll does.
func (r mappingRule) replace(subject string) string {
	name := r.pattern.ReplaceAllString(subject, r.template)
	// After a match that reaches the end, Java also replaces an empty match there, and Go does not.
	matches := r.pattern.FindAllStringIndex(subject, -1)
	last := matches[len(matches)-1]
	reachesEnd := last[0] < last[1] && last[1] == len(subject)
	final := r.atEnd.FindStringSubmatchIndex(subject)
	matchesEmptyEnd := final != nil && final[2] == len(subject)
	if reachesEnd && matchesEmptyEnd {
		name = string(r.pattern.ExpandString([]byte(name), r.template, subject, final[2:]))
	}
	switch r.letters {
	case "L":
		return strings.ToLower(name)
	case "U":
		return strings.ToUpper(name)
	}
	return name
}
