package appjudge

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// Causes in share groups.
var (
	acceptFirst = cause{
		"accept before the work: {} accepted the record while its result was not yet safe",
		"finish the work and flush, then accept; by default, the next poll, a commit or a close may accept all that was polled",
	}
	rejected = cause{
		"rejected record: {} rejected it, so the share group does not deliver it again",
		"after a passing error, retry or release; if the reject is intended, write a dead letter and add its topic to the outputs",
	}
	exhausted = cause{
		"out of deliveries: each one ended with a release, a crash or an expired lock, the last at {}",
		"retry with a backoff before a release, and renew the locks of slow work; write a dead letter at the last delivery",
	}
	sharedRedelivery = cause{
		"redelivery in a share group: {} lost or released its lock before an accept took effect",
		"a share group delivers at least once: expect 'at least once', and deduplicate downstream",
	}
)

// inShareGroup has the wording of causes whose culprit is an event of a share group.
var inShareGroup = map[cause]cause{
	commitFirst: acceptFirst, commitFirstNoFlush: acceptFirst, commitPastUnfinished: acceptFirst,
	commitOutsideTransaction: acceptFirst, commitBeforeRow: acceptFirst,
	commitAfterFailedCall: {
		"accept after a failed call: {} lost its connection to a service, and accepted the record anyway",
		"after an error, reconnect and retry, or release the record",
	},
	commitWithoutRow: {"accept without a row: {} accepted the record, but the row is not there", acceptFirst.fix},
	startAtLatest:    {startAtLatest.text, "set the group's config share.auto.offset.reset=earliest"},
	uncommittedRead:  {uncommittedRead.text, "set the group's config share.isolation.level=read_committed"},
}

func isShared(e *event) bool { return e != nil && e.Group != nil && e.Group.Share }

// whyGivenUp explains an input that a share group has finished without an accept. Otherwise the name is "".
func (m *matching) whyGivenUp(input *record) (name string, _ blame) {
	switch end := m.commitOf(input); {
	case end != nil && end.Fate == applog.Rejected:
		return RejectedInput, blameCommit(rejected, end)
	case end != nil && end.Fate == applog.Exhausted:
		return OutOfDeliveries, blameCommit(exhausted, end)
	}
	return "", blame{}
}

// endIn returns the Committed event with which a share group first finished a record, or nil.
func endIn(g *applog.Group, r *record) *event {
	if i := slices.IndexFunc(r.Ends, func(e *event) bool { return e.Group == g }); i >= 0 {
		return r.Ends[i]
	}
	return nil
}

// StartedEarliest returns the note on a share group whose start the run has chosen.
func StartedEarliest(group string) []Finding {
	return note(ShareStart, "set that group config in production too, or the group skips what was written before its first fetch",
		"the run set share.auto.offset.reset=earliest for group %s", quote([]byte(group)))
}
