package testbed

import (
	"fmt"

	"github.com/reprise-mq/reprise/sim/oracle"
)

// Unmet is a condition that a run waits for in vain so far. The zero value means that there is none.
type Unmet struct {
	About oracle.Subject
	// Text says what is missing, for a failure message.
	Text string
}

// NotYet returns an unmet condition.
func NotYet(about oracle.Subject, format string, args ...any) Unmet {
	return Unmet{about, fmt.Sprintf(format, args...)}
}

// Exists reports whether u is a condition, and not the zero value.
func (u Unmet) Exists() bool { return u.Text != "" }

// Or returns u if it exists, and otherwise the other condition.
func (u Unmet) Or(other Unmet) Unmet {
	if u.Exists() {
		return u
	}
	return other
}

// FailUnmet fails the run because a condition was not met in time. The format says which time is
// over.
func (r *Run) FailUnmet(name oracle.Name, u Unmet, format string, args ...any) {
	r.FailAbout(name, u.About.With(oracle.Waiting), "%s: %s", fmt.Sprintf(format, args...), u.Text)
}
