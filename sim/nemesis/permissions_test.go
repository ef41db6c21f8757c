package nemesis

import (
	"strings"
	"testing"
)

// A user was created, got a new password, and had its ACL deleted. If the cluster loses one of
// these changes, the failure message must name that change.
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
