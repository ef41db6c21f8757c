package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// Error is the error of an operation.
type Error struct {
	// Op describes the operation.
	Op string
	// Code says what kind of error it is. errors.Is compares only the codes.
	Code api.Code
	// Definite: the operation did not happen and never will. If Definite is false, the operation may
	// have happened, or may still happen.
	Definite bool
	// Message says what is wrong and what to try.
	Message string
	cause   error
}

// Compare an error with these by errors.Is. For any other code use &Error{Code: ...}.
var (
	// ErrUnknownTopic: the topic or the partition does not exist. Create it, or check the name.
	ErrUnknownTopic error = &Error{Code: api.Code_UNKNOWN_TOPIC_OR_PARTITION}
	// ErrTopicExists: a topic of that name exists. Choose another name.
	ErrTopicExists error = &Error{Code: api.Code_TOPIC_ALREADY_EXISTS}
	// ErrOutOfRange: the offset is below the log start or above the end. ListOffsets returns both.
	ErrOutOfRange error = &Error{Code: api.Code_OFFSET_OUT_OF_RANGE}
	// ErrTimedOut: no answer arrived in time. The operation may have happened, unless the error's
	// field Definite is true.
	ErrTimedOut error = &Error{Code: api.Code_TIMED_OUT}
)

// ErrClosed: the client was closed before or during the call.
var ErrClosed = errors.New("the client is closed")

// Error returns the operation, the cause, and whether the operation may have happened.
func (e *Error) Error() string {
	doubt := ""
	if !e.Definite {
		doubt = " (it may have happened)"
	}
	if e.Message == "" {
		return fmt.Sprintf("%s: %v%s", oneLine.Replace(e.Op), e.Code, doubt)
	}
	return fmt.Sprintf("%s: %v: %s%s", oneLine.Replace(e.Op), e.Code, oneLine.Replace(e.Message), doubt)
}

// oneLine keeps a name that an error quotes from adding a line to a log or a command's output.
var oneLine = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// Is reports whether target is an *Error of the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// Unwrap returns the context's error, ErrClosed or ErrTopicReplaced, if that is the cause. An error
// of Transact wraps its outcome as well.
func (e *Error) Unwrap() error { return e.cause }

// errorOf converts a failed result to an *Error, which wraps the context's error if there is one.
// The core times out slightly before the context's deadline, so a retriable failure within that
// margin also wraps context.DeadlineExceeded.
func errorOf(op string, ctx context.Context, r core.Result) error {
	if r.Err == nil {
		return nil
	}
	e := &Error{Op: op, Code: r.Err.Code, Definite: r.Definite, Message: r.Err.Message, cause: ctx.Err()}
	if r.Successor != 0 {
		e.cause = ErrTopicReplaced
	}
	if deadline, ok := ctx.Deadline(); ok && e.cause == nil && e.Code.Retriable() && time.Until(deadline) <= verdict {
		e.cause = context.DeadlineExceeded
	}
	return e
}

// unansweredError is the error of an operation that was in flight when ctx ended or the client was
// closed.
func unansweredError(op string, ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return &Error{Op: op, Code: api.Code_TIMED_OUT, Message: "given up while it was under way", cause: err}
	}
	return &Error{Op: op, Code: api.Code_DISCONNECTED, Message: "the client was closed while it was under way", cause: ErrClosed}
}

// neverBegunError is the error of an operation that never began, because the client was closed or
// the context had ended.
func neverBegunError(op string, cause error) error {
	if errors.Is(cause, ErrClosed) {
		return &Error{Op: op, Code: api.Code_SHUTTING_DOWN, Definite: true, Message: "the client is closed", cause: cause}
	}
	return &Error{Op: op, Code: api.Code_TIMED_OUT, Definite: true, Message: "its context had ended before it began", cause: cause}
}

// noRoomError is the error of an operation whose context ended while it waited for room in the
// client's buffer.
func noRoomError(op string, cause error) error {
	return &Error{
		Op: op, Code: api.Code_OVERLOADED, Definite: true, cause: cause,
		Message: "the client had no room for it in time; wait for answers, or enlarge the buffer",
	}
}
