// Package audit writes a node's audit log: logins, denials and administrative changes. It owns what a line
// says, which requests get one, and how many lines may be written. It never decides what a client may do, and
// never makes the node or a client wait for the log's reader.
//
// A Log has the lines of one node, and a Trail follows one client. Both may be nil, and then do nothing.
// docs/guides/audit.md describes the lines.
package audit

import (
	"cmp"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"
)

// Event is the class of a line.
type Event string

// The events.
const (
	Login  Event = "login"
	Denial Event = "denial"
	Admin  Event = "admin"
)

// Events lists all events.
var Events = []Event{Login, Denial, Admin}

// Outcome says how a login or a request has ended.
type Outcome string

// The outcomes.
const (
	OK     Outcome = "ok"
	Denied Outcome = "denied"
	// Failed: the request has had no effect.
	Failed Outcome = "failed"
	// Unknown: the node cannot tell whether the request has had an effect, or will have one.
	Unknown Outcome = "unknown"
)

// Protocol is what the other end of a connection speaks.
type Protocol string

// The protocols. TLS is for a connection that has failed its handshake, and so has not shown another.
const (
	GRPC  Protocol = "grpc"
	Kafka Protocol = "kafka"
	HTTP  Protocol = "http"
	Peer  Protocol = "peer"
	TLS   Protocol = "tls"
)

// Source describes the client that sent a request. It is the zero value for a change that no client asked for.
type Source struct {
	Address  string
	Protocol Protocol
	// Listener is an index of Config.Listeners. It does not count for HTTP.
	Listener uint32
}

// Line is one line of the log. Empty fields are left out.
type Line struct {
	Event   Event
	Outcome Outcome
	// Principal is empty for a failed login, unless that has named a user who exists.
	Principal string
	Source    Source
	// ClientID is the name that the client gives itself, and Request the request's name in its protocol.
	ClientID, Request string
	// Mechanism is how a client has tried to log in.
	Mechanism string
	// Action names an administrative change, the same in all protocols. Operation is the one that was denied.
	Action, Operation string
	// Resource is KIND:NAME, or a kind alone.
	Resource string
	// Error must hold no secret. So for a request it is a code, because messages quote what the client has sent.
	Error   string
	Details []slog.Attr

	time time.Time
}

// maxText limits each text of a line, in bytes. It is above the longest valid name and principal.
const maxText = 1 << 10

// clip shortens a text to maxText, including a note of its length, so that a second call changes nothing. The
// result shares no memory with a longer text, which a waiting line would keep alive.
func clip(text string) string {
	if len(text) <= maxText {
		return strings.Clone(text)
	}
	note := "... (" + strconv.Itoa(len(text)) + " bytes)"
	return text[:maxText-len(note)] + note
}

func (l *Line) clipTexts() {
	for _, text := range []*string{&l.Principal, &l.ClientID, &l.Request, &l.Resource, &l.Error} {
		*text = clip(*text)
	}
}

// size returns about how much memory the line takes, in bytes.
func (l *Line) size() int {
	const perLine, perDetail = 320, 48
	size := perLine + len(l.Principal) + len(l.ClientID) + len(l.Request) + len(l.Resource) + len(l.Error)
	for _, detail := range l.Details {
		size += perDetail
		if detail.Value.Kind() == slog.KindString {
			size += len(detail.Value.String())
		}
	}
	return size
}

// sender returns whose share of the rate limit the line takes. Anybody can claim a user's name, so a failed
// login counts for its host.
func (l *Line) sender() string {
	if l.Event == Login && l.Outcome != OK {
		host, _, _ := net.SplitHostPort(l.Source.Address)
		return cmp.Or(host, l.Source.Address)
	}
	return l.Principal
}

// record returns the line for a handler. listener is the address of the line's listener.
func (l *Line) record(listener string) slog.Record {
	r := slog.NewRecord(l.time, slog.LevelInfo, "audit", 0)
	add := func(key, value string) {
		if value != "" {
			r.AddAttrs(slog.String(key, value))
		}
	}
	add("event", string(l.Event))
	add("outcome", string(l.Outcome))
	add("principal", l.Principal)
	add("mechanism", l.Mechanism)
	add("action", l.Action)
	add("operation", l.Operation)
	add("resource", l.Resource)
	add("address", l.Source.Address)
	add("listener", listener)
	add("protocol", string(l.Source.Protocol))
	add("request", l.Request)
	add("client_id", l.ClientID)
	add("error", l.Error)
	r.AddAttrs(slog.GroupAttrs("details", l.Details...)) // a handler leaves an empty group out
	return r
}
