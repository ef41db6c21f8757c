package availability

import "github.com/reprise-mq/reprise/broker/env"

// CalmSince reports whether, from the last look before some time on, all nodes that were up were healthy and had good
// links to each other.
func (j *Judge) CalmSince(at env.Time) bool { return j.calmFrom > 0 && j.calmFrom <= at }
