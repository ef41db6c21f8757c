// Package quota has the byte rates that clients may use. A Table is the replicated part: who has which
// quota. A Meter is one node's part: it keeps an account for each client, and decides who has to wait.
//
// The package never holds a request. A client that is over its quota is told when to ask again.
package quota

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// MaxQuotas limits the quotas of a cluster.
	MaxQuotas = 10_000
	// MaxAtOnce limits the changes of one request.
	MaxAtOnce = 100
	// MaxNameBytes limits a name in a quota. Of a client's id, only so many bytes count.
	MaxNameBytes = 256
	// Anonymous is the user of clients that have not authenticated, as in Kafka.
	Anonymous = "ANONYMOUS"
)

// Direction says whether bytes are produced or fetched.
type Direction uint8

// The directions.
const (
	Produce Direction = iota
	Fetch
)

// Directions lists both.
var Directions = [...]Direction{Produce, Fetch}

// String returns Kafka's name for the direction's quota.
func (d Direction) String() string { return [...]string{"producer_byte_rate", "consumer_byte_rate"}[d] }

// Field returns the direction's rate in a message.
func (d Direction) Field(q *api.Quota) **int64 {
	if d == Produce {
		return &q.ProducerByteRate
	}
	return &q.ConsumerByteRate
}

// Name is the user or the client id of a quota. It is zero if the quota does not go by it.
type Name struct {
	Text    string
	Default bool
}

// String returns the name in a form that no other name has, and that is safe to print.
func (n Name) String() string {
	switch {
	case n.Default:
		return "<default>"
	case strings.ContainsFunc(n.Text, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`",<`, r) }):
		return strconv.Quote(n.Text)
	}
	return n.Text
}

// IsSet reports whether the quota goes by this name.
func (n Name) IsSet() bool { return n != Name{} }

func (n Name) compare(other Name) int {
	switch {
	case n.Default == other.Default:
		return strings.Compare(n.Text, other.Text)
	case n.Default:
		return 1
	}
	return -1
}

func (n Name) check(what string) *api.Error {
	switch {
	case len(n.Text) > MaxNameBytes || !utf8.ValidString(n.Text):
		return api.Errorf(api.Code_INVALID_REQUEST, "the %s of a quota has up to %d bytes of UTF-8, unlike %+.64q", what, MaxNameBytes, n.Text)
	case n.Default && n.Text != "":
		return api.Errorf(api.Code_INVALID_REQUEST, "a quota is for the %s %+q or for the default one, not for both", what, n.Text)
	}
	return nil
}

// Entity says whom a quota is for.
type Entity struct{ User, ClientID Name }

// EntityOf returns the entity of a message.
func EntityOf(q *api.Quota) Entity {
	return Entity{Name{q.GetUser(), q.GetDefaultUser()}, Name{q.GetClientId(), q.GetDefaultClientId()}}
}

// Message returns the entity as a message without rates.
func (e Entity) Message() *api.Quota {
	return &api.Quota{User: e.User.Text, DefaultUser: e.User.Default, ClientId: e.ClientID.Text, DefaultClientId: e.ClientID.Default}
}

// String returns a text such as "user=alice,client-id=<default>".
func (e Entity) String() string {
	var parts []string
	if e.User.IsSet() {
		parts = append(parts, "user="+e.User.String())
	}
	if e.ClientID.IsSet() {
		parts = append(parts, "client-id="+e.ClientID.String())
	}
	return strings.Join(parts, ",")
}

// Check refuses changes that are invalid whatever quotas there are.
func Check(changes ...*api.Quota) *api.Error {
	if len(changes) < 1 || len(changes) > MaxAtOnce {
		return api.Errorf(api.Code_INVALID_REQUEST, "a request changes 1 to %d quotas, not %d", MaxAtOnce, len(changes))
	}
	for _, q := range changes {
		e := EntityOf(q)
		switch err := cmp.Or(e.User.check("user"), e.ClientID.check("client id")); {
		case err != nil:
			return err
		case e == Entity{}:
			return api.Errorf(api.Code_INVALID_REQUEST, "the quota is for nobody; give a user, a client id, or the default of one")
		case q.GetProducerByteRate() < 0 || q.GetConsumerByteRate() < 0:
			return api.Errorf(api.Code_INVALID_REQUEST, "the quota of %v has a negative rate; give bytes a second, or 0 for no limit", e)
		}
	}
	return nil
}

// Client is who sends a request. Its ID may be empty.
type Client struct{ User, ID string }

// ClientOf returns the sender of a request.
func ClientOf(q *api.Request) Client {
	return Client{cmp.Or(q.GetUser(), Anonymous), ClipID(q.GetClientId())}
}

// ClipID returns the part of a client id that counts, as valid UTF-8.
func ClipID(id string) string {
	if len(id) > MaxNameBytes {
		id = strings.Clone(id[:MaxNameBytes]) // or an account would keep all of it in memory
	}
	return strings.ToValidUTF8(id, "?")
}
