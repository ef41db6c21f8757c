package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"pgregory.net/rapid"
)

// The clients of these tests are at one address, which ACLs write in two ways.
const here, hereInJava, elsewhere = "::1", "0:0:0:0:0:0:0:1", "192.0.2.1"

// allowed returns the expected result of Index.AllowsOwner. It looks at every rule, and follows
// Kafka's definition word by word.
func allowed(rules []Rule, principal string, n Need) bool {
	about := func(r Rule) bool {
		named := r.Pattern == api.Acl_LITERAL && (r.Name == n.Name || r.Name == Any) ||
			r.Pattern == api.Acl_PREFIXED && strings.HasPrefix(n.Name, r.Name)
		return named && r.Host != elsewhere && r.Resource == n.Resource && (r.Principal == principal || r.Principal == Everyone)
	}
	implies := func(o api.Acl_Operation) bool {
		switch o {
		case api.Acl_READ, api.Acl_WRITE, api.Acl_DELETE, api.Acl_ALTER:
			return n.Operation == api.Acl_DESCRIBE
		case api.Acl_ALTER_CONFIGS:
			return n.Operation == api.Acl_DESCRIBE_CONFIGS
		}
		return false
	}
	some := false
	for _, r := range rules {
		same := r.Operation == n.Operation || r.Operation == api.Acl_ALL_OPERATIONS
		switch {
		case !about(r):
		case r.Permission == api.Acl_DENY && same:
			return false
		case r.Permission == api.Acl_ALLOW && (same || implies(r.Operation)):
			some = true
		}
	}
	return some
}

var names = rapid.SampledFrom([]string{"a", "ab", "abc", "abd", "b", "ba", Any})

func drawRule(t *rapid.T) Rule {
	r := Rule{
		Principal:  rapid.SampledFrom([]string{"User:x", "User:y", Everyone}).Draw(t, "principal"),
		Resource:   rapid.SampledFrom([]api.Acl_Resource{api.Acl_TOPIC, api.Acl_GROUP, api.Acl_CLUSTER}).Draw(t, "resource"),
		Operation:  api.Acl_Operation(rapid.Int32Range(1, int32(lastOperation)).Draw(t, "operation")),
		Name:       names.Draw(t, "name"),
		Pattern:    rapid.SampledFrom([]api.Acl_Pattern{api.Acl_LITERAL, api.Acl_PREFIXED}).Draw(t, "pattern"),
		Permission: rapid.SampledFrom([]api.Acl_Permission{api.Acl_ALLOW, api.Acl_ALLOW, api.Acl_DENY}).Draw(t, "permission"),
		Host:       rapid.SampledFrom([]string{"", "", here, hereInJava, elsewhere}).Draw(t, "host"),
	}
	if r.Resource == api.Acl_CLUSTER {
		r.Name, r.Pattern = ClusterName, api.Acl_LITERAL
	}
	return r
}

func TestIndexAgainstEveryRule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var rules []Rule
		for range rapid.IntRange(0, 12).Draw(t, "rules") {
			if r := drawRule(t); r.Check() == nil {
				rules = append(rules, r)
			}
		}
		x := NewIndex(rules)
		for range 40 {
			n := Need{
				Operation: api.Acl_Operation(rapid.Int32Range(2, int32(lastOperation)).Draw(t, "operation")),
				Resource:  rapid.SampledFrom([]api.Acl_Resource{api.Acl_TOPIC, api.Acl_GROUP}).Draw(t, "resource"),
				Name:      names.Draw(t, "name"),
			}
			if rapid.IntRange(0, 5).Draw(t, "about") == 0 {
				n.Resource, n.Name = api.Acl_CLUSTER, ClusterName
			}
			who := rapid.SampledFrom([]string{"User:x", "User:y", "User:z"}).Draw(t, "who")
			if got, want := x.AllowsOwner(Principal{Name: who, Host: here}, n), allowed(rules, who, n); got != want {
				t.Fatalf("%s %+v: %v, want %v by %v", who, n, got, want, rules)
			}
			some := Need{Operation: n.Operation, Resource: n.Resource, Some: true}
			if allowed(rules, who, n) && !x.AllowsOwner(Principal{Name: who, Host: here}, some) {
				t.Fatalf("%s may %+v, but nothing: %v", who, n, rules)
			}
		}
	})
}

// The ACLs of a principal's groups count as its own, and Narrow changes no answer.
func TestGroupsAgainstEveryRule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		who := Principal{Name: "User:x", Groups: []string{"Group:a", "Group:unnamed", "Group:b"}, Host: here}
		var rules, own []Rule
		for range rapid.IntRange(0, 12).Draw(t, "rules") {
			r := drawRule(t)
			r.Operation = api.Acl_ALL_OPERATIONS
			own = append(own, r)
			switch r.Principal {
			case who.Name:
				r.Principal = rapid.SampledFrom([]string{who.Name, "Group:a", "Group:b"}).Draw(t, "holder")
			case "User:y":
				r.Principal = "Group:x"
			}
			rules = append(rules, r)
		}
		x := NewIndex(rules)
		narrow := x.Narrow(who)
		if slices.Contains(narrow.Groups, "Group:unnamed") {
			t.Fatalf("Narrow keeps %q", narrow.Groups)
		}
		one := topic(api.Acl_WRITE, names.Draw(t, "topic"))
		some := Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Some: true}
		for n, want := range map[Need]bool{
			one:  allowed(own, who.Name, one),
			some: NewIndex(own).AllowsOwner(Principal{Name: who.Name, Host: here}, some),
		} {
			if whole, narrowed := x.AllowsOwner(who, n), x.AllowsOwner(narrow, n); whole != want || narrowed != want {
				t.Fatalf("%+v: %v, and %v after Narrow; want %v by %v", n, whole, narrowed, want, rules)
			}
		}
	})
}

// If Need.Some is set, the operation must be allowed exactly if it is allowed for at least one
// resource name. To find such a name, the test tries each rule's name, that name with a suffix (for
// prefix rules), and an unrelated name (for the wildcard).
func TestSomeAgainstEveryName(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var rules []Rule
		for range rapid.IntRange(1, 4).Draw(t, "rules") {
			r := drawRule(t)
			r.Operation, r.Resource, r.Name = api.Acl_WRITE, api.Acl_TOPIC, rapid.SampledFrom([]string{"a", "ab", Any}).Draw(t, "topic")
			r.Permission = rapid.SampledFrom([]api.Acl_Permission{api.Acl_ALLOW, api.Acl_DENY}).Draw(t, "allow or deny")
			rules = append(rules, r)
		}
		possible := false
		for _, r := range rules {
			for _, name := range []string{r.Name, r.Name + "!", "!"} {
				possible = possible || allowed(rules, "User:x", Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Name: name})
			}
		}
		if got := NewIndex(rules).AllowsOwner(Principal{Name: "User:x", Host: here}, Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Some: true}); got != possible {
			t.Fatalf("x writes to some topic: %v, want %v by %v", got, possible, rules)
		}
	})
}

func TestFilterFitsWhatItNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rule, other := drawRule(t), drawRule(t)
		filter := rule
		for i, unset := range []func(){
			func() { filter.Principal = "" }, func() { filter.Operation = 0 }, func() { filter.Resource = 0 },
			func() { filter.Name = "" }, func() { filter.Pattern = 0 }, func() { filter.Permission = 0 },
		} {
			if rapid.Bool().Draw(t, fmt.Sprint("unset ", i)) {
				unset()
			}
		}
		if !filter.Fits(rule) || filter.CheckFilter() != nil {
			t.Fatalf("%v does not fit %v", filter, rule)
		}
		same := func(set bool, equal bool) bool { return !set || equal }
		want := same(filter.Principal != "", filter.Principal == other.Principal) &&
			same(filter.Operation != 0, filter.Operation == other.Operation) &&
			same(filter.Resource != 0, filter.Resource == other.Resource) &&
			same(filter.Host != "", filter.Host == other.Host) &&
			same(filter.Name != "", filter.Name == other.Name) &&
			same(filter.Pattern != 0, filter.Pattern == other.Pattern) &&
			same(filter.Permission != 0, filter.Permission == other.Permission)
		if filter.Fits(other) != want {
			t.Fatalf("%v fits %v: %v", filter, other, !want)
		}
		if (rule.Compare(other) == 0) != (rule == other) || rule.Compare(other) != -other.Compare(rule) {
			t.Fatalf("%v and %v compare as %d", rule, other, rule.Compare(other))
		}
	})
}

// A MATCH filter finds exactly the ACLs that have an effect on the named resource.
func TestMatchFindsWhatApplies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, name := drawRule(t), names.Draw(t, "resource")
		r.Permission = api.Acl_ALLOW
		filter := Rule{Name: name, Pattern: api.Acl_MATCH, Host: Any}
		want := NewIndex([]Rule{r}).Allows(r.Principal, Need{Operation: r.Operation, Resource: r.Resource, Name: name})
		if filter.Fits(r) != want {
			t.Fatalf("%v fits %v: %v", filter, r, !want)
		}
	})
}

func TestRulesThatMakeNoSense(t *testing.T) {
	good := Rule{"User:x", api.Acl_READ, api.Acl_TOPIC, "t", api.Acl_LITERAL, api.Acl_ALLOW, ""}
	if err := good.Check(); err != nil {
		t.Fatal(err)
	}
	for what, spoil := range map[string]func(*Rule){
		"no principal":           func(r *Rule) { r.Principal = "" },
		"a principal of no kind": func(r *Rule) { r.Principal = "x" },
		"an empty user":          func(r *Rule) { r.Principal = UserPrefix },
		"a long principal":       func(r *Rule) { r.Principal = UserPrefix + strings.Repeat("x", maxPrincipalBytes) },
		"a control character":    func(r *Rule) { r.Principal = "User:x\n" },
		"what is no UTF-8":       func(r *Rule) { r.Name = "\xff" },
		"no name":                func(r *Rule) { r.Name = "" },
		"a long name":            func(r *Rule) { r.Name = strings.Repeat("x", maxNameBytes+1) },
		"no operation":           func(r *Rule) { r.Operation = 0 },
		"a negative operation":   func(r *Rule) { r.Operation = -1 },
		"an unknown operation":   func(r *Rule) { r.Operation = lastOperation + 1 },
		"what only nodes do":     func(r *Rule) { r.Operation = api.Acl_CLUSTER_ACTION },
		"no resource":            func(r *Rule) { r.Resource = 0 },
		"an unknown resource":    func(r *Rule) { r.Resource = 9 },
		"the name of a host":     func(r *Rule) { r.Host = "localhost" },
		"a range of hosts":       func(r *Rule) { r.Host = "192.0.2.0/24" },
		"a filter's pattern":     func(r *Rule) { r.Pattern = api.Acl_MATCH },
		"no pattern":             func(r *Rule) { r.Pattern = 0 },
		"no permission":          func(r *Rule) { r.Permission = 0 },
		"another cluster":        func(r *Rule) { r.Resource, r.Operation = api.Acl_CLUSTER, api.Acl_ALTER },
		"writing to a group":     func(r *Rule) { r.Resource, r.Operation = api.Acl_GROUP, api.Acl_WRITE },
		"a prefix of the cluster": func(r *Rule) {
			*r = Rule{"User:x", api.Acl_ALTER, api.Acl_CLUSTER, ClusterName, api.Acl_PREFIXED, api.Acl_ALLOW, ""}
		},
	} {
		r := good
		spoil(&r)
		if err := r.Check(); err.GetCode() != api.Code_INVALID_REQUEST || err.Message == "" {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, filter := range []Rule{{Principal: "x"}, {Name: "\n"}, {Operation: -1}, {Operation: 12}, {Resource: 5}, {Pattern: 4}, {Host: "x"}, {Permission: -1}} {
		if filter.CheckFilter() == nil {
			t.Errorf("the filter %v is fine", filter)
		}
	}
}

// BenchmarkAllows measures the check of one operation against an index of 3000 rules.
func BenchmarkAllows(b *testing.B) {
	var rules []Rule
	for i := range 1000 {
		rules = append(rules,
			Rule{"User:x", api.Acl_READ, api.Acl_TOPIC, fmt.Sprint("topic", i), api.Acl_LITERAL, api.Acl_ALLOW, ""},
			Rule{"User:x", api.Acl_WRITE, api.Acl_TOPIC, fmt.Sprint("prefix", i), api.Acl_PREFIXED, api.Acl_ALLOW, ""},
			Rule{fmt.Sprint("User:", i), api.Acl_READ, api.Acl_TOPIC, Any, api.Acl_LITERAL, api.Acl_ALLOW, ""})
	}
	x := NewIndex(rules)
	need := Need{Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Name: "prefix999-and-more"}
	b.ReportAllocs()
	for b.Loop() {
		if !x.Allows("User:x", need) {
			b.Fatal("denied")
		}
	}
}

func TestGroupsTopicHasTwoNames(t *testing.T) {
	rule := func(name string, p api.Acl_Permission) Rule {
		return Rule{Principal: "User:x", Resource: api.Acl_TOPIC, Operation: api.Acl_READ, Name: name, Pattern: api.Acl_LITERAL, Permission: p}
	}
	reads := func(rules ...Rule) bool {
		return NewIndex(rules).Allows("User:x", topic(api.Acl_READ, api.GroupsTopic))
	}
	for _, name := range []string{api.GroupsTopic, api.OffsetsTopic} {
		if !reads(rule(name, api.Acl_ALLOW)) || reads(rule(Any, api.Acl_ALLOW), rule(name, api.Acl_DENY)) {
			t.Errorf("an ACL of %s has no effect", name)
		}
	}
}
