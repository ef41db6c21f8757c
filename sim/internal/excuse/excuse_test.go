package excuse

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestEachExcuseIsTestedAndDocumented(t *testing.T) {
	var tests strings.Builder
	for _, pattern := range []string{"../*/*_test.go", "../../*/*_test.go"} {
		names, _ := filepath.Glob(pattern) // the patterns are valid
		for _, name := range names {
			tests.WriteString(read(t, name))
		}
	}
	declared := regexp.MustCompile(`(\w+) +Case = "(.+)"`).FindAllStringSubmatch(read(t, "excuse.go"), -1)
	if len(declared) != len(Table) {
		t.Fatalf("there are %d names and %d rows", len(declared), len(Table))
	}
	manual := read(t, "../../../docs/reference/verdicts.md")
	for i, e := range Table {
		if string(e.Name) != declared[i][2] {
			t.Errorf("row %d is %s, want %s", i, e.Name, declared[i][2])
		}
		if !strings.Contains(tests.String(), "excusetest.Bound(t, excuse."+declared[i][1]+",") {
			t.Errorf("no test calls excusetest.Bound for %s", e.Name)
		}
		if e.End == Progress && !strings.Contains(tests.String(), "excusetest.Repeated(t, excuse."+declared[i][1]+",") {
			t.Errorf("nodes can renew %s, but no test calls excusetest.Repeated for it", e.Name)
		}
		if row := fmt.Sprintf("| `%s` | %s | %s | %s |", e.Name, e.Accepts, e.Bound, e.End); !strings.Contains(manual, row) {
			t.Errorf("docs/reference/verdicts.md lacks the row\n%s", row)
		}
	}
}
