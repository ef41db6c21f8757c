package kafka

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// The session writes the audit log from the api.Requests that it sees. This file tells it which request of the
// client they are for, and what the gateway has decided without it.

// Origin describes a request of the client.
type Origin struct {
	// Number counts the requests of the connection.
	Number            uint64
	Request, ClientID string
	// TopicIDs are those by which the request names topics.
	TopicIDs []uint64
}

// Witness is told what only the gateway knows. Its methods must neither block nor use the connection.
type Witness interface {
	// Denied: the request lacks a permission on a resource that it names.
	Denied(o Origin, missing access.Need)
	// Decided: the request has asked for a change that needs no api.Request. errorName is empty after a success.
	Decided(o Origin, change *api.Request, errorName string)
	// Refused: the client is sent away before it has begun to log in.
	Refused(why error)
}

// noWitness stands in for a nil Config.Witness.
type noWitness struct{}

func (noWitness) Denied(Origin, access.Need)           {}
func (noWitness) Decided(Origin, *api.Request, string) {}
func (noWitness) Refused(error)                        {}

// OriginOf returns the client's request for which an unanswered api.Request was made, if any.
func (c *Conn) OriginOf(id uint64) Origin {
	if x := c.calls[id].exchange; x != nil {
		return x.origin()
	}
	return Origin{}
}

func (x *exchange) origin() Origin {
	return Origin{Number: x.number, Request: x.key.Name(), ClientID: x.clientID, TopicIDs: x.namedIDs}
}

// noteNamed adds a topic to Origin.TopicIDs, unless its id is known to be of another cluster.
func (x *exchange) noteNamed(uuid [16]byte) {
	if id := topicID(uuid); x.conn.cluster == "" || x.topicUUID(id) == uuid {
		x.namedIDs = append(x.namedIDs, id)
	}
}

func (x *exchange) reportDenied(o api.Acl_Operation, topic string) {
	x.conn.cfg.Witness.Denied(x.origin(), access.Need{Operation: o, Resource: api.Acl_TOPIC, Name: topic, Some: topic == ""})
}
