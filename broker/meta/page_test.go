package meta

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// docs/configuration.md lists every topic config, with its default and its range.
func TestConfigsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	s := founded(t)
	for c, kind := range kinds {
		value, _ := s.Config(&Topic{}, Config(c))
		text := fmt.Sprint(value)
		if Config(c) == ReplicationFactor {
			text = "none"
		}
		row := fmt.Sprintf("\n| `%s` | %s | %s | ", kind.name, text, rangeOf(Config(c)))
		if !strings.Contains(string(page), row) {
			t.Errorf("docs/configuration.md has no line that begins%s", row)
		}
	}
}
