// Package limits holds the buffer sizes, windows and periods of nodes and clients that users do not
// configure. Not a stable API.
//
// Real nodes and clients always have the default values. A short simulation would never reach most
// of them, so it draws others from its seed; see sim/plan. Nodes of one cluster may differ in every
// limit: a value that decides replicated state or a stored format does not belong here.
package limits
