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

var rewrite = flag.Bool("rewrite", false, "write docs/errors.md anew")

const errorsPage = "../../docs/errors.md"

const errorsHead = `# Errors

An error has a code, and a message that says what was asked, what is wrong and what to do. Go
programs compare codes with ` + "`errors.Is`" + `; the command line prints code and message.

- **Retriable**: the same request may succeed later, or at another node. The Go client and the
  command line retry by themselves until their timeout.
- **Definite**: the attempt did not happen and never will. Otherwise it may have happened, or may
  still.

| code | retriable | definite | when it happens, and what to do |
|---|---|---|---|
`

// The page docs/errors.md lists every code, and says the same about it as the table Traits.
func TestErrorsPage(t *testing.T) {
	said := map[bool]string{true: "yes", false: "no"}
	var page strings.Builder
	page.WriteString(errorsHead)
	for _, code := range slices.Sorted(maps.Keys(Traits)) {
		trait := Traits[code]
		fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", code, said[trait.Retriable], said[trait.Definite], trait.Meaning)
	}
	if *rewrite {
		if err := os.WriteFile(errorsPage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(errorsPage); err != nil || string(have) != page.String() {
		t.Errorf("docs/errors.md is not what the code says (%v); write it with: go test ./broker/api -run TestErrorsPage -rewrite", err)
	}
}
