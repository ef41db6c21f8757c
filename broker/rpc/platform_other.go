//go:build !linux

package rpc

import (
	"net"
	"time"
)

// giveUpAfter does nothing on this platform; keepalive probes find a dead connection.
func giveUpAfter(net.Conn, time.Duration) {}

// resendAfter does nothing on this platform.
func resendAfter(net.Conn, time.Duration) {}
