package backupdir

import (
	"fmt"
	"strconv"
)

// A restore leaves two marks in the cluster, by which a backup into any folder recognizes its passing states. One is
// the group api.RestoreGroup, and the other a lifted retention.bytes.

// A lifted retention.bytes is liftedBase plus the intended limit, which is below liftedSpan. No partition
// reaches that size, and the range has no power of 2 or 10 that an operator might choose.
const (
	liftedSpan int64 = 1e15
	liftedBase       = 1001 * liftedSpan
)

// LiftLimit returns a value of retention.bytes that deletes nothing, and ends in the intended limit.
func LiftLimit(limit int64) string { return fmt.Sprint(liftedBase + limit) }

// IntendedLimit undoes LiftLimit. It returns false for any other value.
func IntendedLimit(value string) (string, bool) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < liftedBase || n >= liftedBase+liftedSpan {
		return "", false
	}
	return fmt.Sprint(n - liftedBase), true
}
