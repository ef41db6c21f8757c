package e2e

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// All packages compile for Windows and macOS, and so do the tests of the client. The test only
// checks types, because a build would first compile the standard library for each system.
func TestOtherSystems(t *testing.T) {
	for _, system := range []string{"windows", "darwin"} {
		config := &packages.Config{
			Dir: root, Env: append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
			Mode: packages.LoadAllSyntax | packages.NeedForTest, Tests: true,
		}
		all, err := packages.Load(config, "./...")
		if err != nil || len(all) == 0 {
			t.Fatalf("%s: %d packages, %v", system, len(all), err)
		}
		for p := range packages.Postorder(all) {
			if p.ForTest != "" && !strings.HasPrefix(p.ForTest, module+"/broker/client") {
				continue
			}
			for _, e := range p.Errors {
				t.Errorf("%s: %s: %v", system, p.ID, e)
			}
		}
	}
}
