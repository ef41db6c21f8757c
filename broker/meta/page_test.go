package meta

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// docs/reference/configuration.md lists every topic config, with its default and its range.
func TestConfigsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for c, kind := range kinds {
		text := kind.format(kind.standard)
		switch {
		case Config(c) == ReplicationFactor, text == "":
			text = "none"
		case Config(c) == minInSync:
			text = "a majority"
		}
		row := fmt.Sprintf("\n| `%s` | %s | %s | %s", kind.name, text, kind.describe(), kind.note)
		if !strings.Contains(string(page), row) {
			t.Errorf("docs/reference/configuration.md has no line that begins%s", row)
		}
	}
}
