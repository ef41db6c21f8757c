package kept_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/plan"
)

// falseAlarm begins the cause of a plan whose bug was in the simulator or the checker.
const falseAlarm = "False alarm: "

// The manual's table of found bugs has a row for each kept plan that is no false alarm, with its
// verdict, and no other row.
func TestManualListsKept(t *testing.T) {
	const page, folder = "docs/design/found-bugs.md", "](../../histories/kept/"
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*" + suffix)
	if err != nil {
		t.Fatal(err)
	}
	bugs := 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.Decode(data)
		if err != nil || p.Kept == nil {
			t.Fatalf("%s is no kept plan: %v", file, err)
		}
		if strings.HasPrefix(p.Kept.Cause, falseAlarm) {
			continue
		}
		bugs++
		end := fmt.Sprintf("| `%s` | [%s%s%s) |\n", p.Kept.Was, strings.TrimSuffix(file, suffix), folder, file)
		if !strings.Contains(string(text), end) {
			t.Errorf("begin the cause with %q, or give %s a row such as\n| broker | %s %s", falseAlarm, page, p.Kept.Cause, end)
		}
	}
	if rows := strings.Count(string(text), folder); rows > bugs {
		t.Errorf("%s has %d rows for %d plans", page, rows, bugs)
	}
}
