package client

import "time"

// Hooks are functions that the client calls, for metrics. A nil hook costs nothing. A hook must
// return at once and must not call the client, because the client's work waits for it. Several
// goroutines may call hooks at the same time.
type Hooks struct {
	// Produced is called when the records of a produce are acknowledged or have failed. It is not
	// called for records that are still unanswered when the client is closed.
	Produced func(ProduceEvent)
	// Consumed is called when the program receives records, once for each partition.
	Consumed func(ConsumeEvent)
	// Requested is called when a request was answered, or will get no answer any more.
	Requested func(RequestEvent)
	// Buffered is called with each change in the bytes of buffered records: positive when records
	// enter the buffer, negative when they leave. Config.Buffer limits the running total.
	Buffered func(bytes int)
	// Connected is called when a node answers on a new connection, and Disconnected when that
	// connection is gone.
	Connected, Disconnected func(node string)
}

// ProduceEvent describes the records of one call, once they are acknowledged or have failed.
type ProduceEvent struct {
	Topic string
	// Records is the number of records, and Bytes the size of their keys, values and headers.
	Records, Bytes int
	// Code is CodeOK if the records were acknowledged, otherwise the code of the error. In the mode
	// Unacknowledged, CodeOK means only that the records were sent.
	Code Code
	// Took is the time from the call to the result, including the wait for room in the buffer.
	Took time.Duration
}

// ConsumeEvent describes records of one partition that the program receives.
type ConsumeEvent struct {
	Topic     string
	Partition int32
	// Records is the number of records, and Bytes the size of their keys, values and headers.
	Records, Bytes int
}

// RequestEvent describes a request that a node has answered, or will not answer any more.
type RequestEvent struct {
	// Node is the address of the node.
	Node string
	// Request is the kind of the request, such as "produce". The metrics of nodes use the same names.
	Request string
	// Code of the answer. If there was no answer, it is a code such as CodeTimedOut.
	Code Code
	// Took is the time until the answer. For a fetch it includes the time that the node waited for
	// records.
	Took time.Duration
	// Retry says that the client had sent the same request before, and got no answer or an error.
	Retry bool
}
