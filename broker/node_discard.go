package broker

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/journal"
)

// DiscardError is the failure of a node whose remedy is to give up the data folder. It adds to that
// advice that the folder may have records which no other node has.
type DiscardError struct{ Cause error }

// Error implements error.
func (e *DiscardError) Error() string {
	return e.Cause.Error() + "; but do not delete the folder yet: it may have the only replica of a partition," +
		" and 'reprise recover --help' says how to find out, and how to save the records"
}

// Unwrap returns the cause.
func (e *DiscardError) Unwrap() error { return e.Cause }

// discardCauses are the errors whose texts advise to move the data folder aside, or to start on another.
var discardCauses = []error{
	journal.ErrDamaged, ErrIdentity, ErrMixed, ErrMetaLost, ErrCopy, ErrRemoved, ErrWrongCluster,
	ErrOutOfDate, ErrDiverged, ErrLeftBehind,
}

// cautioned wraps an error in a DiscardError if it advises to give up the data folder.
func cautioned(err error) error {
	if slices.ContainsFunc(discardCauses, func(cause error) bool { return errors.Is(err, cause) }) {
		return &DiscardError{Cause: err}
	}
	return err
}
