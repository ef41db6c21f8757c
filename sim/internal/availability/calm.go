package availability

import "slices"

// Calm reports whether, at the last look, all nodes that were up were healthy and had good links to each other.
func (j *Judge) Calm() bool { return slices.Contains(j.health.cliques, j.health.up()) }
