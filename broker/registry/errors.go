package registry

import (
	"errors"
	"fmt"
)

// Code is an error_code of Confluent's API. Its first three digits are the HTTP status.
type Code int

// The codes of a state's errors.
const (
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404 // a second soft deletion
	SubjectNotSoftDeleted Code = 40405 // a permanent deletion must follow a soft one
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	ConfigNotFound        Code = 40408 // the subject has no config of its own
	ModeNotFound          Code = 40409
	Incompatible          Code = 409
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205 // forbidden by the mode or a limit, or not supported
	ReferenceExists       Code = 42206
	InvalidSubject        Code = 42208
	SchemaTooLarge        Code = 42209
	InvalidRuleSet        Code = 42210
)

// Error is a refusal. Nothing has changed.
type Error struct {
	Code    Code
	Message string
}

// Errorf returns an *Error.
func Errorf(code Code, format string, arguments ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, arguments...)}
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// CodeOf returns the code of the *Error that err is or wraps, or else 0.
func CodeOf(err error) Code {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Code
	}
	return 0
}

func subjectNotFound(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}
