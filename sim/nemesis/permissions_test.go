package nemesis

import (
	"strings"
	"testing"
)

// A user got a new password, and its ACL was deleted. A finding names only the change that is lost.
func TestLostChangeIsNamed(t *testing.T) {
	p := permission{user: "u", made: true, allowed: true, changed: true, revoked: true}
	for _, c := range []struct{ got, want string }{
		{p.contradiction(false, false, false), "the creation of u "},
		{p.contradiction(true, false, false), "a new password of u "},
		{p.contradiction(true, true, true), "the deletion of the ACL of u "},
	} {
		if !strings.HasPrefix(c.got, c.want) {
			t.Errorf("%q, want %q", c.got, c.want)
		}
	}
	if got := p.contradiction(true, true, false); got != "" {
		t.Errorf("nothing is lost, but: %s", got)
	}
}
