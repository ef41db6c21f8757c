package core

import "github.com/reprise-mq/reprise/broker/api"

// operations counts the operations of a client and collects their results for the next Flush.
type operations struct {
	config *Config
	// latest is the most recently started operation, which Client.Latest returns.
	latest Operation
	// waiting counts the operations that have no result yet, up to config.Waiting.
	waiting int
	// buffered counts the bytes of records in these operations, up to config.BufferedBytes.
	buffered int
	// finished holds the results that the next Flush delivers. spare is an empty slice. The two are
	// swapped at each delivery, to avoid allocations.
	finished, spare []completion
}

// completion is a result that the next Flush delivers.
type completion struct {
	done   func(Result)
	result Result
}

// admit counts an operation against the client's limits. If a limit is reached, it refuses the
// operation and returns false.
func (o *operations) admit(bytes int, done func(Result)) bool {
	switch {
	case o.waiting >= o.config.Waiting:
		o.refuse(done, api.Errorf(api.Code_OVERLOADED, "the client has %d operations waiting, its bound; wait for some to end", o.waiting))
	case bytes > 0 && o.buffered+bytes > o.config.BufferedBytes:
		o.refuse(done, api.Errorf(api.Code_OVERLOADED, "the client holds %d bytes of records, and %d more pass its bound of %d; wait for some to be acknowledged", o.buffered, bytes, o.config.BufferedBytes))
	default:
		o.waiting++
		o.buffered += bytes
		return true
	}
	return false
}

// callInNextFlush makes the next Flush call a function.
func (o *operations) callInNextFlush(then func()) {
	o.finished = append(o.finished, completion{func(Result) { then() }, Result{}})
}

// refuse delivers the error of an operation that was not admitted.
func (o *operations) refuse(done func(Result), err *api.Error) {
	o.latest = nil
	o.finished = append(o.finished, completion{done, Result{Err: err, Definite: true}})
}

// finish delivers the result of an admitted operation. The operation then no longer counts against
// the limits.
func (o *operations) finish(bytes int, done func(Result), result Result) {
	o.waiting--
	o.buffered -= bytes
	if o.waiting < 0 || o.buffered < 0 {
		panic("core: more operations ended than began")
	}
	o.finished = append(o.finished, completion{done, result})
}

// deliver passes the collected results to their callbacks. If a callback ends another operation,
// that result waits for the next call of deliver.
func (o *operations) deliver() {
	finished := o.finished
	o.finished, o.spare = o.spare, nil
	for i := range finished {
		finished[i].done(finished[i].result)
	}
	clear(finished)
	o.spare = finished[:0]
}
