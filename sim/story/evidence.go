package story

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// firstContact finds the first message that a second cluster's node got from a node of the first
// cluster, if the failure names both.
func firstContact(f *facts) []candidate {
	events := f.events()
	for i := range events {
		e := &events[i]
		if e.Kind == recording.Arrived && secondCluster.MatchString(e.Host) && nodeName.MatchString(e.Peer) && f.about.names(e.Host) && f.about.names(e.Peer) {
			sent := slices.IndexFunc(events, func(m recording.Event) bool { return m.Message == e.Message })
			text := fmt.Sprintf("%s receives from %s, a node of the first cluster, %s", e.Host, e.Peer, strings.TrimSuffix(detail(&events[sent]), ":"))
			return []candidate{{event: i, text: shorten(text), worth: most}}
		}
	}
	return nil
}

// fetchBehindRead applies if the last operation that proves the failure is a read. It finds the
// fetch that brought the failure's record to that read. The fetch shows whether the client asked
// for the wrong thing or the node answered wrongly.
func fetchBehindRead(f *facts) []candidate {
	if len(f.witness) == 0 {
		return nil
	}
	read, client := slices.Max(f.witness), ""
	call := findCall(f.history, read)
	for i := f.end - 1; i >= 0 && call.Op == histories.Fetch; i-- {
		e := &f.recording.Events[i]
		if e.Kind == recording.Told && e.Index == read {
			client = e.Host
		}
		q := f.answered[e.Answers]
		if q == nil || q.Host != client || q.Text != "fetch" || len(e.Parts) == 0 || !slices.Contains(e.Parts[0].Values, f.about.record) {
			continue
		}
		p := &q.Parts[0]
		text := fmt.Sprintf("%s answers a request of %s for %s %s", e.Host, client, p.Partition, p.Text)
		if meant := Place(call.Topic, call.Partition); meant != p.Partition {
			text += "; but the application asked its client for " + meant
			if isRecreated(meant, p.Partition) {
				text += ". So the client has carried its offset from a deleted topic over to the new one, without an error"
			}
		}
		return []candidate{{event: i, text: text, worth: most}}
	}
	return nil
}

// isRecreated reports whether two partitions are of different topics that had the same name.
func isRecreated(a, b string) bool {
	return topicOf(a) != topicOf(b) && incarnation.ReplaceAllString(a, "") == incarnation.ReplaceAllString(b, "")
}

// lastSizeRefusal finds the last batch that the accused node refused for its size, if the failure is
// about that limit. The error shows which limit the node applies to the topic.
func lastSizeRefusal(f *facts) []candidate {
	for i := f.end - 1; i >= 0 && f.about.name == "batch-too-large"; i-- {
		e := &f.recording.Events[i]
		if !f.about.names(e.Host) || len(e.Parts) == 0 || topicOf(e.Parts[0].Partition) != topicOf(f.about.partition) {
			continue
		}
		if _, reason, found := strings.Cut(e.Parts[0].Text, api.Code_BATCH_TOO_LARGE.String()); found {
			reason, _, _ = strings.Cut(reason, ", ")
			if strings.HasSuffix(reason, fmt.Sprint(" ", meta.DefaultMessageBytes)) {
				reason += ". That is the node's default, which is only for topics without a limit of their own"
			}
			return []candidate{{event: i, text: e.Host + " last refuses a batch of this topic for its size:" + reason, worth: most}}
		}
	}
	return nil
}

// laterCommit returns the event in which a refused record is committed after all. It returns
// nothing if the commit comes before the event at which the run failed.
func laterCommit(f *facts) []candidate {
	s := &f.about
	if s.record < 0 || s.offset < 0 || !slices.ContainsFunc(f.witness, func(i histories.Index) bool { return f.history.Events[i].Kind == histories.Fail }) {
		return nil
	}
	i := slices.IndexFunc(f.recording.Events, func(e recording.Event) bool {
		return e.State != nil && e.State.Offset > s.offset && f.recording.Partition(e.State.Group) == s.partition
	})
	if i < f.end {
		return nil
	}
	e := &f.recording.Events[i]
	text := fmt.Sprintf("afterwards record %s is committed: %s, %s in term %d, applies it at offset %d", recording.RecordName(s.record), e.Host, e.State.Role, e.State.Term, s.offset)
	return []candidate{{event: i, text: text}}
}

// topicOf returns the topic in the name of a partition.
func topicOf(partition string) string {
	topic, _, _ := strings.Cut(partition, "/")
	return topic
}

// report matches a raft group's report of its configuration, in the text of meta's entries.
var report = regexp.MustCompile(`\((group \d+) reports: ([^)]*)\)`)

// lastReport applies if the failure is about a partition's set of replicas. It takes the last
// configuration that the partition reported to meta, and finds the event in which a node first
// wrote that report to its disk.
func lastReport(f *facts) (found []candidate) {
	n, told := namer{f.recording, f.history}, tally{}
	for i := range f.end {
		e := &f.recording.Events[i]
		if !f.about.replicas || e.Kind != recording.Wrote {
			continue
		}
		for _, m := range report.FindAllStringSubmatch(parts(e), -1) {
			if _, worth := told.once(most, m[0]); worth > 0 && n.partition(m[1]) == f.about.partition {
				text := fmt.Sprintf("%s writes to meta the last report of %s: %s%s", e.Host, f.about.partition, m[2], droppedEarly(f, m[2]))
				found = []candidate{{event: i, text: text, worth: worth}}
			}
		}
	}
	return found
}

var (
	droppedVoter   = regexp.MustCompile(`recorded replica (\d+) as removed`)
	reportedVoters = regexp.MustCompile(`\[([\d ]*)\] are voters`)
)

// droppedEarly returns a remark if meta has recorded a replica as removed, although the partition's
// last report still lists that replica as a voter.
func droppedEarly(f *facts, report string) string {
	dropped, voters := droppedVoter.FindStringSubmatch(f.about.detail), reportedVoters.FindStringSubmatch(report)
	if dropped == nil || voters == nil || !slices.Contains(strings.Fields(voters[1]), dropped[1]) {
		return ""
	}
	return fmt.Sprintf(". So meta removes replica %s without waiting for a report in which it no longer votes", dropped[1])
}
