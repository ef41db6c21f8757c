// Package invariant stops a node that is about to make a permanent mistake, such as acknowledging a record
// that is not durable, or deleting a segment that is still needed. A stopped node costs a failover, and its
// replicas still have the data. A node that went on might destroy the data on all of them.
//
// The checks are on in every build. Each is a method whose name begins with "assert", so that a profile shows
// their cost. A check must be cheap, must change nothing, and must hold whatever clients send and whichever
// faults happen. Only a bug of the broker may break it: bad input and failing disks get errors.
package invariant

import "fmt"

// Prefix begins the message of each broken invariant.
const Prefix = "broken invariant: "

// Broken panics. The message must have the values that contradict each other, because a real node leaves no
// recording of what led there.
func Broken(format string, args ...any) {
	panic(Prefix + fmt.Sprintf(format, args...))
}
