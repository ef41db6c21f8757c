// Package limits holds the buffer sizes, windows and periods of nodes and clients that users do not
// configure.
//
// Real nodes and clients always have the default values. A short simulation would never reach most
// of them, so it draws others from its seed; see sim/plan. A value that decides what a
// command does, or what is stored, does not belong here.
//
// This package is not a stable API.
package limits
