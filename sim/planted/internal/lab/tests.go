package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
)

// testLimit limits the tests of one package, in CPU time and in real time.
const testLimit = 10 * time.Minute

// Test runs the tests of the package of a bug's first edit, and reports whether they find the bug.
// It returns an error if they fail without the bug, too.
func (l *Lab) Test(ctx context.Context, b *planted.Bug) (found bool, err error) {
	texts, err := b.Apply(l.root)
	if err != nil {
		return false, err
	}
	pkg := "./" + path.Dir(b.Edits[0].File)
	if failure, err := l.test(ctx, pkg, texts); failure == nil {
		return false, err
	}
	failure, err := l.test(ctx, pkg, nil)
	if failure != nil {
		return false, fmt.Errorf("the tests of %s fail without the bug, too:\n%.2000s", pkg, failure)
	}
	return err == nil, err
}

// test returns the output of the tests if they fail, and nil if they pass.
func (l *Lab) test(ctx context.Context, pkg string, texts planted.Texts) (failure []byte, err error) {
	folder, overlay, err := l.overlay(texts)
	if err != nil {
		return nil, err
	}
	cmd := limited(ctx, testLimit, "go", "test", "-vet=off", "-failfast", "-timeout", testLimit.String(), "-overlay", overlay, pkg)
	// Tests that are killed leave their files behind, and rapid would keep a failure in the checkout.
	cmd.Dir, cmd.Env = l.root, append(os.Environ(), "TMPDIR="+folder, "RAPID_NOFAILFILE=true")
	text, err := cmd.CombinedOutput()
	switch {
	case err == nil || ctx.Err() != nil:
		return nil, ctx.Err()
	case !bytes.Contains(text, []byte("FAIL")) || bytes.Contains(text, []byte(" failed]")):
		return nil, fmt.Errorf("go test %s did not run: %w\n%.2000s", pkg, err, text)
	}
	return text, nil
}
