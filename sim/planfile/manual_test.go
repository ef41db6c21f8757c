package planfile

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
)

const manualPath = "../../docs/reference/plan-fields.md"

func manual(t testing.TB) string { return readPage(t, manualPath) }

func readPage(t testing.TB, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\r", "")
}

// examples returns the plans in the manual.
func examples(t testing.TB) (all []string) {
	for _, found := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(readPage(t, "../../docs/guides/plans.md")+manual(t), -1) {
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
		_, section, _ := strings.Cut(page, "\n## "+strings.ReplaceAll(heading, "_", " ")+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		var listed []string
		for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|").FindAllStringSubmatch(section, -1) {
			listed = append(listed, strings.Split(row[1], "`, `")...)
		}
		slices.Sort(listed)
		if want := slices.Sorted(slices.Values(namesOf(fieldsOf(of)))); !slices.Equal(listed, want) {
			t.Errorf("section %q of docs/reference/plan-fields.md lists\n%v, want\n%v", heading, listed, want)
		}
		for _, f := range fieldsOf(of) {
			visit(f.name, of.Field(f.index).Type)
		}
	}
	visit("the plan", reflect.TypeFor[plan.Plan]())
}

var rewrite = flag.Bool("rewrite", false, "write the last column of the table of kinds in docs/reference/faults.md")

// Each kind has a row, whose last cell says what a fault of that kind takes.
func TestManualListsEveryKind(t *testing.T) {
	const path = "../../docs/reference/faults.md"
	got := readPage(t, path)
	want := got
	for _, kind := range plan.Kinds {
		row := regexp.MustCompile("(?m)^(\\| `" + string(kind) + "` \\|[^|\n]*\\|[^|\n]*\\|).*")
		if !row.MatchString(want) {
			t.Errorf("docs/reference/faults.md has no row for %s", kind)
		}
		want = row.ReplaceAllString(want, "$1 "+parametersOf(kind)+" |")
	}
	if *rewrite {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Error("the table of kinds in docs/reference/faults.md is out of date: go test ./sim/planfile -run ListsEveryKind -rewrite")
	}
}

// parametersOf describes the target, the further fields and the strength of a kind.
func parametersOf(kind plan.Kind) string {
	row := faultkind.Of(kind)
	var parts []string
	if row.Hits != "" {
		parts = append(parts, string(row.Hits))
	}
	if row.Fields != "" {
		parts = append(parts, "`"+strings.ReplaceAll(row.Fields, " ", "`, `")+"`")
	}
	if s := row.Strength; row.HasStrength() {
		parts = append(parts, fmt.Sprintf("%s (%s–%s)", s.Text(s.Usual), s.Text(s.Low), s.Text(s.High)))
	}
	return strings.Join(parts, "; ")
}
