package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

// outage tells the user that a command waits for the cluster, and later that it continues. Only one
// goroutine at a time may use it.
type outage struct {
	says io.Writer
	// lacks returns the cause of the outage, such as a lost majority, or "" if it is unknown.
	lacks func(context.Context) string
	since time.Time // zero while the cluster answers
}

func (o *outage) lasts() bool { return !o.since.IsZero() }

// begin tells the user that the cluster has not answered since the given time. err is the last
// error. If the outage has already been reported, begin does nothing.
func (o *outage) begin(ctx context.Context, since time.Time, err error) {
	if o.lasts() {
		return
	}
	o.since = since
	why := o.lacks(ctx)
	if why == "" {
		why = err.Error()
	}
	if ctx.Err() == nil {
		fmt.Fprintf(o.says, "waiting since %s: %s\n", since.Format(time.DateTime), why)
	}
}

// end notes that the cluster answers. Without an outage, end does nothing.
func (o *outage) end() {
	if o.lasts() {
		fmt.Fprintf(o.says, "going on after %v\n", time.Since(o.since).Round(time.Second))
		o.since = time.Time{}
	}
}
