package api

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/errors.md anew")

const errorsPage = "../../docs/reference/errors.md"

const errorsHead = `# Errors

An error has a code, and a message that says what was asked, what is wrong and what to do. Go
programs compare codes with ` + "`errors.Is`" + `; the command line prints code and message.

- **Retriable**: the same request may succeed later, or at another node. The Go client and the
  command line retry by themselves until their timeout.
- **Definite**: the attempt did not happen and never will. Otherwise it may have happened, or may
  still.
`

// The page docs/reference/errors.md lists every code, and says the same about it as the table Traits.
func TestErrorsPage(t *testing.T) {
	var page strings.Builder
	page.WriteString(errorsHead)
	for _, class := range []struct {
		heading             string
		retriable, definite bool
	}{
		{"Retriable and definite", true, true},
		{"Retriable, but not definite", true, false},
		{"Neither retriable nor definite", false, false},
		{"Definite, but not retriable", false, true},
	} {
		fmt.Fprintf(&page, "\n## %s\n\n| code | when it happens, and what to do |\n|---|---|\n", class.heading)
		for _, code := range slices.Sorted(maps.Keys(Traits)) {
			if trait := Traits[code]; trait.Retriable == class.retriable && trait.Definite == class.definite {
				fmt.Fprintf(&page, "| `%s` | %s |\n", code, trait.Meaning)
			}
		}
	}
	if *rewrite {
		if err := os.WriteFile(errorsPage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(errorsPage); err != nil || string(have) != page.String() {
		t.Errorf("docs/reference/errors.md is not what the code says (%v); write it with: go test ./broker/api -run TestErrorsPage -rewrite", err)
	}
}
