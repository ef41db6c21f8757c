package lab

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
)

// testLimit limits the tests of one package, in CPU time and in real time.
const testLimit = 10 * time.Minute

// Test runs a bug's regression test, or else the tests of the package of its first edit. It returns their
// output if they fail, and nil if they pass. It returns an error if they fail without the bug, too.
func (l *Lab) Test(ctx context.Context, b *planted.Bug) (failure []byte, err error) {
	tests := []planted.Test{cmp.Or(b.Test, planted.Test{Package: "./" + path.Dir(b.Edits[0].File)})}
	if tests[0] == (planted.Test{Package: "./broker"}) {
		// Most tests of package broker are in a package of their own.
		tests = append(tests, planted.Test{Package: "./broker/internal/nodetest"})
	}
	for _, test := range tests {
		failure, err = l.test(ctx, b, test)
		if failure != nil || err != nil {
			break
		}
	}
	return failure, err
}

func (l *Lab) test(ctx context.Context, b *planted.Bug, test planted.Test) (failure []byte, err error) {
	shared, err := l.sharedTests(ctx, test.Package)
	if err != nil {
		return nil, err
	}
	buggy := shared
	if !l.switches.bugs[b.Name] {
		texts, err := b.Apply(l.root)
		if err == nil {
			buggy, err = l.buildTests(ctx, test.Package, texts)
		}
		if err != nil {
			return nil, err
		}
	}
	if failure, err = l.runTests(ctx, buggy, test, b.Name); failure == nil {
		return nil, err
	}
	control, err := l.runTests(ctx, shared, test, "")
	if control != nil {
		return nil, fmt.Errorf("the tests of %s fail without the bug, too:\n%.2000s", test.Package, control)
	}
	return failure, err
}

func (l *Lab) sharedTests(ctx context.Context, pkg string) (binary string, err error) {
	once, _ := l.testBinaries.LoadOrStore(pkg, sync.OnceValues(func() (string, error) {
		return l.buildTests(ctx, pkg, l.switches.texts())
	}))
	return once.(func() (string, error))()
}

// buildTests returns "" for a package without tests.
func (l *Lab) buildTests(ctx context.Context, pkg string, texts planted.Texts) (binary string, err error) {
	folder, overlay, err := l.overlay(texts)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(folder, "tests")
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s", "-overlay", overlay, "-o", binary, pkg)
	cmd.Dir, cmd.Env = l.root, append(os.Environ(), "GOGC=400")
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go test -c %s: %w\n%.2000s", pkg, err, text)
	} else if bytes.Contains(text, []byte("[no test files]")) {
		return "", nil
	}
	return binary, nil
}

// runTests runs tests with one switch turned on, and returns their output if they fail.
func (l *Lab) runTests(ctx context.Context, binary string, test planted.Test, bug string) (failure []byte, err error) {
	if binary == "" {
		return nil, nil
	}
	args := []string{"-test.failfast", "-test.timeout", testLimit.String()}
	if test.Name != "" {
		args = append(args, "-test.run", "^"+strings.ReplaceAll(regexp.QuoteMeta(test.Name), "/", "$/^")+"$")
	}
	cmd := limited(ctx, testLimit, binary, args...)
	cmd.Dir = filepath.Join(l.root, test.Package)
	// Tests that are killed leave their files behind, and rapid would keep a failure in the checkout.
	cmd.Env = append(cmd.Environ(), switchVariable+"="+bug, "TMPDIR="+filepath.Dir(binary), "RAPID_NOFAILFILE=true")
	text, err := cmd.CombinedOutput()
	switch {
	case test.Name != "" && bytes.Contains(text, []byte("no tests to run")):
		return nil, fmt.Errorf("%s has no test %s", test.Package, test.Name)
	case err == nil || ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return fmt.Append(text, err), nil
}
