package session

import "io"

// Socket is an accepted connection on its way from a node's port to the transport of its protocol.
// Close never blocks, and ends a Read or Write that waits.
type Socket struct {
	io.Reader
	io.Writer
	io.Closer
	// Client lacks only the functions that take answers.
	Client Client
}
