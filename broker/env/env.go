// Package env is the boundary between a node and the world. A process acts through five interfaces,
// Clock, Disk, Network, Lender and Workers, and may give memory back through a Recycler. The world answers
// through Process.
//
// A process (a broker node, a client) is a state machine without goroutines, locks or clocks. A
// driver calls one method of Process at a time, and after a burst of events calls Flush once. The
// real world (broker/osenv, broker/rpc) and the simulated one (sim) implement the same
// interfaces and pass the same conformance suite, envtest.
//
// Package env itself has no implementation.
//
// This package is not a stable API.
package env

import (
	"errors"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// Time is a monotonic clock's reading in nanoseconds, since an origin that the world chooses. It
// never goes back while a process runs. Readings from two processes, or from before and after a
// restart, cannot be compared.
type Time int64

// Units of Time.
const (
	Microsecond Time = 1_000
	Millisecond Time = 1_000 * Microsecond
	Second      Time = 1_000 * Millisecond
)

// Clock tells the time and wakes the process.
type Clock interface {
	// Now is the monotonic time.
	Now() Time
	// Wall is the time of day in milliseconds since the Unix epoch. It may jump
	// either way.
	Wall() int64
	// WakeAt asks for one call of Process.Wake at or soon after t. A later call
	// replaces an earlier one that has not fired.
	WakeAt(t Time)
}

// Ticket matches an asynchronous Disk call with the callback that delivers its result. The process
// chooses the numbers, and uses each one only once.
type Ticket uint64

// FileInfo is one entry of a folder.
type FileInfo struct {
	// Name is the path from the root of the disk. The path of a folder ends with a slash.
	Name string
	// Size in bytes; 0 for a folder.
	Size int64
}

// Disk is a tree of files that belongs to one process. A file's name is relative, such as
// "logs/00". It has the characters a-z, 0-9, '-', '_' and '.', and slashes between the folders. A
// folder's name ends with a slash, and the root folder is "". A call with an invalid name fails
// with ErrName; see CheckFile and CheckFolder.
//
// Calls return immediately, and the calls on one file are carried out in their order. If a call
// fails, the file's next Synced reports the error. A Load or List sees the effect of every earlier
// call.
//
// The process must not change data that it has passed to a call until a later Sync of the file has
// completed. Data in a result belongs to the process.
//
// After a crash, a call has certainly taken effect only if it came before a Sync that completed.
// Other writes may survive whole, in part (by sectors of 512 bytes), or not at all. The same holds
// for names in a folder.
//
// Calls wait in the memory of the process, so they are also lost if only the process ends. Each
// file then keeps its calls up to some point, whatever the other files keep. The write or Create at
// that point may have stopped halfway. A call is safe from this once the process has the result of
// a later Sync or Load of the file, or of a later List of a folder above it. The next process cannot
// tell which of the data that it finds is durable.
type Disk interface {
	// Create makes a new file of the given size, filled with zeros, and any missing parent folders.
	// It fails with ErrExist if the file is there.
	Create(name string, size int64)
	// Append writes the joined pieces at the end of the file.
	Append(name string, pieces ...[]byte)
	// WriteAt writes them at a position, which may be beyond the end.
	WriteAt(name string, position int64, pieces ...[]byte)
	// Truncate cuts the file to size, or extends it with zeros.
	Truncate(name string, size int64)
	// Remove removes a file, or an empty folder.
	Remove(name string)
	// Sync makes all earlier calls on a file durable: its contents and its size. For a folder, it
	// makes the directory entries durable. Parent folders need no Sync, because they are synced
	// when they are made. Sync fails with ErrNotExist if the file or folder does not exist.
	// Process.Synced receives the result.
	Sync(ticket Ticket, name string)
	// Load reads length bytes from a position, or fewer if the file ends earlier. Process.Loaded
	// receives the result.
	Load(ticket Ticket, name string, position int64, length int)
	// List lists the files and folders directly in a folder, sorted by name. A missing folder lists
	// as empty. Process.Listed receives the result.
	List(ticket Ticket, folder string)
	// Free returns roughly how many more bytes the files can take. That is no promise, because
	// other processes may use the disk, too.
	Free() int64
}

// Recycler is a Disk that can use the memory of a Load again. That spares an allocation for each
// large read.
type Recycler interface {
	// Recycle takes back the data of one Load, or a prefix of it. The process must not use any part
	// of that data afterwards.
	Recycle(data []byte)
}

// Errors of a Disk. Any other error is an I/O error.
var (
	// ErrNotExist: the file is not there.
	ErrNotExist = errors.New("file does not exist")
	// ErrExist: Create found the file already there.
	ErrExist = errors.New("file exists already")
	// ErrNoSpace: the disk is full. What was written before is intact.
	ErrNoSpace = errors.New("no space left on the disk")
	// ErrIO: the device failed. It is unknown which unsynced calls on the file were carried out.
	ErrIO = errors.New("input/output error")
)

// Endpoint names the other end of a link: the advertised HOST:PORT of a node, or a name that the
// network gives to a client's connection. Such a name ends in a serial number.
type Endpoint string

// Serial returns the number of a client's connection. It is at least 1, and a node's later connections
// have higher ones.
func (e Endpoint) Serial() uint64 {
	n, _ := strconv.ParseUint(string(e[len(strings.TrimRight(string(e), "0123456789")):]), 10, 64) // 0 without digits
	return n
}

// Network carries the messages of package api.
type Network interface {
	// Send sends a message, which may be lost. Between nodes, a message may also arrive twice, or
	// after a later message. A client's link delivers in order until it breaks. The caller may
	// reuse the message after Send returns.
	Send(to Endpoint, message *api.Message)
}

// Lender sends messages without copying them first. A world need not have one.
type Lender interface {
	// SendPieces is Network.Send to a node, over the same link. The pieces, joined, are the protobuf encoding
	// of an api.Message. Nobody may ever change them again. They arrive only if sum is their CRC-32C.
	SendPieces(to Endpoint, pieces [][]byte, sum uint32)
	// Deliver is Network.Send for the answer to a client's fetch, whose batches lie in memory. The process gives
	// up both, and the memory may come back from Allocate or Disk.Load. If memory is nil, it gives up nothing.
	// Deliver returns false if the client certainly does not get the batches.
	Deliver(to Endpoint, response *api.Response, memory []byte) (sent bool)
	// Allocate returns memory with any contents. Workers may call it, too.
	Allocate(length int) []byte
}

// Workers compute beside a process, on other cores. A world need not have any.
type Workers interface {
	// Count is how many calls of Run can usefully be under way. It is at least 1. Further calls
	// do not wait for earlier ones.
	Count() int
	// Run calls work at any time, and then done as an event of the process, unless that has ended.
	// Calls end in any order. Until done, neither work nor the process may change what the other reads.
	Run(work, done func())
}

// Process is a state machine that a driver runs. No two of its methods run at the same time.
type Process interface {
	// Wake is called at the time that the process asked for with WakeAt.
	Wake()
	// Synced delivers the result of Disk.Sync: nil, or the first error of the calls that the Sync
	// covers. After an error, nobody knows which of these calls have changed the file.
	Synced(ticket Ticket, err error)
	// Loaded delivers the result of Disk.Load.
	Loaded(ticket Ticket, data []byte, err error)
	// Listed delivers the result of Disk.List.
	Listed(ticket Ticket, entries []FileInfo, err error)
	// Receive is called with a message that has arrived. The message belongs to the process.
	Receive(from Endpoint, message *api.Message)
	// Lost is called when the link to an endpoint broke. Messages on their way to the endpoint may
	// still arrive, or be lost.
	Lost(peer Endpoint)
	// Flush ends a burst of events. The process now does the work that these events have caused.
	Flush()
}
