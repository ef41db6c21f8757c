package story

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// hosts describes the starts of processes, and the notes about them, such as log messages and power
// failures.
type hosts struct {
	*facts
	replicas *replicas
	members  *members
	told     tally
}

func newHosts(f *facts, r *replicas, m *members) *hosts {
	return &hosts{facts: f, replicas: r, members: m, told: tally{}}
}

// firstTerm is the text of a note about the first leader of a raft group. A new group's log begins
// in term 1, so its first election is for term 2.
const firstTerm = "in term 2"

// losesPower is the prefix of the text of a power failure event.
const losesPower = "loses power"

// start describes event i, the start of a process, and returns the event's relevance score.
func (h *hosts) start(i int) (string, int) {
	e := &h.recording.Events[i]
	text, worth := e.Host+" starts", h.replicas.hostWorth(e.Host)
	h.told[text]++
	switch {
	case e.At <= h.recording.Ready:
		return "", 0
	case h.told[text] == 1:
		return text, worth
	case !nodeName.MatchString(e.Host):
		return text + " again", worth
	case h.about.names(e.Host):
		worth = aLot
	}
	return text + " again, from what is on its disk" + finalCheck(h.recording.Events[:i], e), worth
}

// finalCheck returns a remark for a node's restart that is part of the checks at the end of a run.
// It recognizes such a restart by two signs: the cluster has recovered, and the node stopped at the
// very time at which it starts. It returns "" for other starts.
func finalCheck(before []recording.Event, start *recording.Event) string {
	recovered, stopped, how := false, false, "killing"
	for i := range before {
		switch e := &before[i]; {
		case strings.HasPrefix(e.Text, "all is well again"):
			recovered = true
		case e.At != start.At:
		case e.Kind == recording.Stopped && e.Host == start.Host:
			stopped = true
		case e.Text == "the power of all nodes fails":
			how = "cutting the power of"
		}
	}
	if !recovered || !stopped {
		return ""
	}
	return " (no fault: a run ends by " + how + " all nodes, to check their disks)"
}

// note describes an event of the kind recording.Noted, such as a node's report about a partition,
// and returns its relevance score.
func (h *hosts) note(e *recording.Event) (string, int) {
	text, worth := strings.TrimSpace(e.Host+" "+e.Text), h.replicas.hostWorth(e.Host)
	begins := func(words string) bool { return strings.HasPrefix(e.Text, words) }
	switch {
	case len(e.Parts) > 0:
		return h.partitionNote(e, &e.Parts[0])
	case e.At < h.recording.Ready:
		return "", 0
	case begins(losesPower) && h.replicas.heldBy(e.Host), begins(losesPower) && h.about.names(e.Host), begins(recording.SyncFailed):
		return text, aLot
	case begins(recording.Closes) && h.members.reads(e.Host):
		return text, h.members.worth()
	case begins(recording.Closes):
		return "", 0
	case e.Text == recording.Healed:
		return text + ": faults end here, even if they were planned to last longer", worth
	case begins("leadership of partitions changed"):
		return "", 0 // omitted: each partition has a more detailed event of its own
	case begins(testbed.NodeStopped) && h.about.names(e.Host) && e.At == h.endTime():
		return shorten(e.Host + " stops with an error" + strings.TrimPrefix(e.Text, testbed.NodeStopped)), most
	case begins(testbed.NodeStopped):
		return "", 0 // omitted: the event for the end of the process has the same text
	case begins(testbed.NodeServes) && e.At < h.endTime():
		return "", 0 // omitted: the node's Started event already covers this
	case begins(newAddress) && h.about.addresses && h.about.names(e.Host):
		return text, aLot
	case begins("journal: "), begins("node back"), begins(newAddress):
		return text, worth / 5 // routine events are less relevant
	}
	return text, worth
}

// partitionNote describes a node's report about a partition, and returns its relevance score.
func (h *hosts) partitionNote(e *recording.Event, p *recording.Part) (string, int) {
	text := strings.TrimSpace(fmt.Sprintf("%s %s of %s %s", e.Host, e.Text, p.Partition, p.Text))
	elected := e.Text == testbed.BecameLeader
	switch {
	case p.Partition == h.about.partition && (h.about.members || e.At < h.recording.Ready && !elected):
		return text, little
	case p.Partition == h.about.partition:
		return h.told.lowerIfRepeated(aLot, text)
	case h.about.partition != "", e.At < h.recording.Ready, elected && p.Text == firstTerm:
		return "", 0
	case elected && p.Partition != "meta":
		return text, least
	}
	return text, h.replicas.hostWorth(e.Host)
}
