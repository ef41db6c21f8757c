package testbed

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/oracle"
)

// Unmet is a condition that a run waits for in vain so far. The zero value means that there is none.
type Unmet struct {
	About oracle.Subject
	// Text says what is missing, for a failure message.
	Text string
	// Symptoms are further conditions that are not met, probably because of this one.
	Symptoms []string
}

// NotYet returns an unmet condition.
func NotYet(about oracle.Subject, format string, args ...any) Unmet {
	return Unmet{About: about, Text: fmt.Sprintf(format, args...)}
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

// WithSymptom adds the other condition to the symptoms, unless u says that already. If u does not exist,
// it returns the other condition.
func (u Unmet) WithSymptom(other Unmet) Unmet {
	if u.Exists() && !strings.Contains(u.Text, other.Text) {
		u.Symptoms = append(slices.Clone(u.Symptoms), other.Text)
	}
	return u.Or(other)
}

// FailUnmet fails the run because a condition was not met in time. The format says which time is
// over.
func (r *Run) FailUnmet(name oracle.Name, u Unmet, format string, args ...any) {
	about := u.About.With(oracle.Waiting)
	about.Symptoms = u.Symptoms
	r.FailAbout(name, about, "%s: %s", fmt.Sprintf(format, args...), u.Text)
}
