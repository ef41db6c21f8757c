//go:build !linux && !darwin

package kafkaserver

import "github.com/reprise-mq/reprise/broker/internal/session"

// limitUnsent does nothing, because the system has no TCP_NOTSENT_LOWAT.
func limitUnsent(session.Socket, int) {}
