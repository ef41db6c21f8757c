package appstory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/story"
)

// say returns a step as a sentence. The caller cuts and escapes it.
func (t *teller) say(s *step) string {
	switch {
	case s.note != nil:
		return strings.TrimSpace(s.who + " " + s.note.Text)
	case s.fault != nil:
		return "FAULT " + s.who + ": " + t.sayFault(s)
	case s.event.Fate != 0:
		return s.who + " " + sayFate(s, t.subject(s))
	case s.is(applog.CommitSent, applog.Committed):
		return s.who + " " + sayCommit(s, t.subject(s))
	case s.is(applog.Listed):
		return t.sayListed(s)
	case s.event.Service != "":
		return s.who + " " + sayCall(s.event)
	case s.skips != nil:
		return fmt.Sprintf("%s resumes %v at offset %d, so %s is not delivered again", s.who, s.event.Partition, s.event.Offset, name(s.skips))
	case len(s.records) > 0:
		return sayRecord(s, t.subject(s))
	}
	return s.who + " " + sayEvent(s)
}

func (t *teller) sayFault(s *step) string {
	if length := (s.fault.until - s.at) / env.Millisecond; length > 0 && s.fault.until < t.End {
		return fmt.Sprintf("%s (for %d ms)", s.fault.name, length)
	}
	return s.fault.name
}

// subject returns the record that stands for all of a step, or nil if it has none.
func (t *teller) subject(s *step) *applog.Record {
	if i := slices.IndexFunc(t.followed, s.has); i >= 0 {
		return t.followed[i]
	}
	if len(s.records) > 0 {
		return s.records[0]
	}
	return nil
}

func sayCommit(s *step, r *applog.Record) string {
	what := fmt.Sprintf("offset %d of %v", s.event.Offset, s.event.Partition)
	if s.futile {
		return "tries to commit " + what + ", but that never takes effect"
	}
	if r != nil {
		what += ", which marks " + name(r) + others(s) + " as done"
	}
	if s.is(applog.CommitSent) {
		return "asks to commit " + what
	}
	return "has committed " + what
}

// sayFate is sayCommit for a share group.
func sayFate(s *step, r *applog.Record) string {
	what, done := name(r)+others(s), s.event.Fate.String()
	switch verb := strings.TrimSuffix(done, "ed"); {
	case s.event.Fate == applog.Exhausted:
		return "has used up the last delivery of " + what
	case s.futile:
		return "tries to " + verb + " " + what + ", but that never takes effect"
	case s.is(applog.CommitSent):
		return "asks to " + verb + " " + what
	}
	return "has " + done + " " + what + ", which is not delivered again"
}

// sayRecord tells a step with records. The value of r gets the columns that the sentence leaves.
func sayRecord(s *step, r *applog.Record) string {
	verb, rest := "writes", "to "+place(r)
	switch b := r.Batch; {
	case s.is(applog.Delivered) && s.redelivers(r):
		return fmt.Sprintf("%s receives %s again, from %s", s.who, name(r), place(r))
	case s.is(applog.Acknowledged):
		return fmt.Sprintf("%s is sent the acknowledgement of %s%s", s.who, name(r), others(s))
	case s.is(applog.Refused):
		return fmt.Sprintf("%s fails to write %s to %v: %v", s.who, name(r), r.Partition, s.event.Code)
	case s.is(applog.Delivered):
		verb, rest = "receives", "from "+place(r)
	case b.Stored == nil:
		verb, rest = "sends", rest+", but it is never stored"
	case r.RetryOf != nil:
		verb = "retries, and writes"
	case s.is(applog.Sent) && b.Sent != s.event:
		verb = "retries, and sends"
	case !r.Visible():
		rest += ", in a transaction"
	}
	head, tail := s.who+" "+verb+" ", " "+rest
	if !s.told {
		tail += others(s)
	}
	if len(r.Key) > 0 {
		head += name(r) + " = "
	}
	return head + quote(r.Value, max(minValueColumns, story.LineColumns-len(head)-len(tail))) + tail
}

func others(s *step) string {
	if len(s.records) < 2 {
		return ""
	}
	return fmt.Sprintf(" and %d more", len(s.records)-1)
}

func sayEvent(s *step) string {
	switch e := s.event; e.Kind {
	case applog.Started:
		if e.By.Nth > 1 {
			return "starts again"
		}
		return "starts"
	case applog.Stopping:
		return "is asked to stop"
	case applog.Exited:
		if e.By.Failed {
			return "has failed"
		}
		return "exits"
	case applog.Killed:
		return "is killed"
	case applog.SoughtEnd:
		return fmt.Sprintf("jumps to the end of %v, at offset %d", e.Partition, e.Offset)
	case applog.Assigned:
		if s.former != "" {
			return fmt.Sprintf("takes over %s from %s", list(s.partitions), s.former)
		}
		return fmt.Sprintf("is assigned %s in %s", list(s.partitions), groupName(e.Group))
	case applog.Revoked:
		return "no longer owns " + list(s.partitions)
	case applog.Left:
		return "leaves " + groupName(e.Group)
	case applog.Expelled:
		if e.By.End.Before(e) {
			return "had a session before it went down, which " + groupName(e.Group) + " now ends"
		}
		return "is expelled from " + groupName(e.Group) + ", and loses its partitions"
	case applog.Ended:
		if e.Transaction.Committed {
			return "has committed its transaction " + quote([]byte(e.Transaction.ID), nameColumns)
		}
		return "has its transaction " + quote([]byte(e.Transaction.ID), nameColumns) + " aborted"
	}
	return fmt.Sprintf("gets no records of %v", s.event.Partition)
}

func groupName(g *applog.Group) string { return "group " + quote([]byte(g.Name), nameColumns) }

func list(partitions []applog.Partition) string {
	const maxListed = 4
	var names []string
	for _, p := range partitions[:min(len(partitions), maxListed)] {
		names = append(names, p.String())
	}
	if more := len(partitions) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
