package answers

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the table of errors in docs/reference/application-faults.md")

func TestManualHasTheTable(t *testing.T) {
	const path = "../../../../docs/reference/application-faults.md"
	const heading = "| request | errors of `refuse-request` | errors of `fail-answer` |\n|---|---|---|\n"
	want := heading
	for _, request := range Requests() {
		cells := map[Effect][]string{}
		for _, r := range Of(request) {
			text := "`" + r.Error.Name + "`"
			if r.When != Always {
				text += fmt.Sprintf(" (%s)", r.When)
			}
			cells[r.Effect] = append(cells[r.Effect], text)
		}
		refused, failed := strings.Join(cells[Refused], ", "), strings.Join(cells[Failed], ", ")
		want += fmt.Sprintf("| `%s` | %s | %s |\n", Name(request), refused, failed)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	table := regexp.MustCompile(regexp.QuoteMeta(heading) + `(\|.*\n)*`)
	switch {
	case string(table.Find(page)) == want:
	case *rewrite && table.Match(page):
		if err := os.WriteFile(path, table.ReplaceAllLiteral(page, []byte(want)), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Error("the table of errors in the manual is out of date: go test ./sim/simtest/internal/answers -rewrite")
	}
}
