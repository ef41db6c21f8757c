package kafkaserver

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/kafka"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// originOf implements session.Client.Origin.
func (c *conn) originOf(id uint64) audit.Origin {
	c.mu.Lock()
	defer c.mu.Unlock()
	return audit.Origin(c.gateway.OriginOf(id))
}

// witness implements kafka.Witness with the audit trail of a session.
type witness struct{ session *session.Session }

func (w witness) Denied(o kafka.Origin, missing access.Need) {
	w.session.Trail().DeniedTo(w.session.Principal(), audit.Origin(o), missing)
}

func (w witness) Decided(o kafka.Origin, change *api.Request, errorName string) {
	w.session.Trail().Decided(w.session.Principal(), audit.Origin(o), change, errorName)
}

func (w witness) Refused(why error) { w.session.AuditRefusal(why.Error()) }
