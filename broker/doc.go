// Package broker is one node of a cluster. It passes each event, such as a message, the result of a
// disk call, or a timer, to the raft group that it concerns. After a burst of events, Flush lets
// the groups do their work. Then it writes the journal once, and sends the messages of all groups
// together.
//
// The node also answers clients, and creates and removes replicas as the meta group decides. It
// uses clock, disk and network only through broker/env. If all replicas must agree on something, it
// is decided when a log entry is applied, never by one node alone.
//
// This package is not a stable API.
package broker
