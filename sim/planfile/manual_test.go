package planfile

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

func manual(t testing.TB) string {
	text, err := os.ReadFile("../../docs/plans.md")
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r", "")
}

// examples returns the plans in the manual.
func examples(t testing.TB) (all []string) {
	for _, found := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(manual(t), -1) {
		all = append(all, found[1])
	}
	return all
}

// Each struct has a section, named like the first field of its type, whose table has exactly its fields.
func TestManualListsEveryField(t *testing.T) {
	page, seen := strings.ToLower(manual(t)), map[reflect.Type]bool{}
	var visit func(string, reflect.Type)
	visit = func(heading string, of reflect.Type) {
		for of.Kind() == reflect.Slice || of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		if of.Kind() != reflect.Struct || seen[of] {
			return
		}
		seen[of] = true
		_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		var listed []string
		for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(section, -1) {
			listed = append(listed, strings.Split(row[1], "`, `")...)
		}
		slices.Sort(listed)
		if want := slices.Sorted(slices.Values(namesOf(fieldsOf(of)))); !slices.Equal(listed, want) {
			t.Errorf("section %q of docs/plans.md lists\n%v, want\n%v", heading, listed, want)
		}
		for _, f := range fieldsOf(of) {
			visit(f.name, of.Field(f.index).Type)
		}
	}
	visit("the plan", reflect.TypeFor[plan.Plan]())
}

func TestManualListsEveryKind(t *testing.T) {
	page := manual(t)
	for _, kind := range slices.Sorted(slices.Values(plan.Kinds)) {
		u, ok := usages[kind]
		if !ok {
			t.Fatalf("usage.go has no row for %s", kind)
		}
		strength := ""
		if s := u.strength; u.takes("strength") {
			strength = fmt.Sprintf("%s (%s to %s)", s.text(s.usual), s.text(s.low), s.text(s.high))
		}
		row := fmt.Sprintf("| `%s` | %s | %s | %s |", kind, u.hits, strings.ReplaceAll(u.extra, " ", ", "), strength)
		if !strings.Contains(page, row) {
			t.Errorf("docs/plans.md lacks the row %s", row)
		}
	}
}
