package proptest

import (
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Run is a finished run: its plan, its verdict, and the history of what the clients saw.
type Run struct {
	Plan *plan.Plan
	*sim.Result
	operations []histories.Operation
}

// Operations returns the clients' operations of one kind, such as [histories.Produce] or [histories.Fetch], in the
// order in which they began. An operation includes the client library's retries. It has the Outcome
// [histories.Ok] if it was acknowledged, [histories.Fail] if it certainly had no effect, and [histories.Info] if
// the client cannot know.
func (r *Run) Operations(kind histories.Op) []histories.Operation {
	var found []histories.Operation
	for _, o := range r.operations {
		if o.Call.Op == kind {
			found = append(found, o)
		}
	}
	return found
}

// Duration returns the virtual time from an operation's start to its outcome. It is 0 for an operation that
// never ended.
func Duration(o histories.Operation) time.Duration {
	if o.Completed == histories.Never {
		return 0
	}
	return time.Duration(o.CompletedAt - o.InvokedAt)
}

// Blame returns the error for a property that an operation has broken. The story of the run then ends with
// that operation, and follows its partition and its first record.
func Blame(o histories.Operation, format string, args ...any) error {
	return &blame{error: fmt.Errorf(format, args...), operation: o}
}

type blame struct {
	error
	operation histories.Operation
}

func (b *blame) Unwrap() error { return b.error }
