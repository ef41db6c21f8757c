package main

import (
	"fmt"
	"net"
	"time"
)

// defaultAddress is where 'reprise dev' has its first node, and where commands look for a cluster
// if the user names none. Its port is the default port of Kafka. Tests use another address.
var defaultAddress = "127.0.0.1:9092"

// tryDefaultAddress dials the default address once, and returns an error if nothing listens there.
// So a command without --bootstrap fails at once, instead of retrying until its timeout for a
// cluster that may never have been started.
func tryDefaultAddress(timeout time.Duration) error {
	conn, err := net.DialTimeout("tcp", defaultAddress, timeout)
	if err != nil {
		return &noAnswerError{fmt.Sprintf("no node answers at %s, the default address; start a cluster with 'reprise dev', "+
			"or name the nodes of another one with --bootstrap or $%s", defaultAddress, bootstrapVariable)}
	}
	return conn.Close()
}
