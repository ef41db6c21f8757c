package story

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// firstTerm is the text of a note about the first leader of a raft group. A new group's log begins
// in term 1, so its first election is for term 2.
const firstTerm = "in term 2"

// losesPower is the prefix of the text of a power failure event.
const losesPower = "loses power"

// ofHost returns the relevance score of what happens to a host as a whole.
func (v *valuer) ofHost(host string) int {
	switch {
	case v.about.names(host):
		return some
	case host == "", v.story.Partition == "", v.holders[host], v.about.members:
		return little
	}
	return 0
}

// start describes event i, the start of a process, and returns the event's relevance score.
func (v *valuer) start(i int) (string, int) {
	e := &v.recording.Events[i]
	text, worth := e.Host+" starts", v.ofHost(e.Host)
	v.told[text]++
	switch {
	case e.At <= v.recording.Ready:
		return "", 0
	case v.told[text] == 1:
		return text, worth
	case !nodeName.MatchString(e.Host):
		return text + " again", worth
	case v.about.names(e.Host):
		worth = aLot
	}
	return text + " again, from what is on its disk" + finalCheck(v.recording.Events[:i], e), worth
}

// finalCheck explains a node's start that belongs to the checks at the end of a run: the cluster has
// recovered, and the node stopped in the same instant. It returns "" for other starts.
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
func (v *valuer) note(e *recording.Event) (string, int) {
	text, worth := strings.TrimSpace(e.Host+" "+e.Text), v.ofHost(e.Host)
	begins := func(words string) bool { return strings.HasPrefix(e.Text, words) }
	switch {
	case len(e.Parts) > 0:
		return v.partitionNote(e, &e.Parts[0])
	case e.At < v.recording.Ready:
		return "", 0
	case begins(losesPower) && v.holders[e.Host], begins(losesPower) && v.about.names(e.Host), begins(recording.SyncFailed):
		return text, aLot
	case begins(recording.Closes) && v.reading[e.Host]:
		return text, v.ofGroups()
	case begins(recording.Closes):
		return "", 0
	case e.Text == recording.Healed:
		return text + ": faults end here, even if they were planned to last longer", worth
	case begins("leadership of partitions changed"):
		return "", 0 // omitted: each partition has a more detailed event of its own
	case begins(testbed.NodeStopped) && v.about.names(e.Host) && e.At == v.recording.Events[v.end-1].At:
		return shorten(e.Host + " stops with an error" + strings.TrimPrefix(e.Text, testbed.NodeStopped)), most
	case begins(testbed.NodeStopped):
		return "", 0 // omitted: the event for the end of the process has the same text
	case begins(testbed.NodeServes) && e.At < v.recording.Events[v.end-1].At:
		return "", 0 // omitted: the node's Started event already covers this
	case begins(newAddress) && v.about.addresses && v.about.names(e.Host):
		return text, aLot
	case begins("journal: "), begins("node back"), begins(newAddress):
		return text, worth / 5 // routine events are less relevant
	}
	return text, worth
}

// partitionNote describes a node's report about a partition, and returns its relevance score.
func (v *valuer) partitionNote(e *recording.Event, p *recording.Part) (string, int) {
	text := strings.TrimSpace(fmt.Sprintf("%s %s of %s %s", e.Host, e.Text, p.Partition, p.Text))
	elected := e.Text == testbed.BecameLeader
	switch {
	case p.Partition == v.story.Partition && (v.about.members || e.At < v.recording.Ready && !elected):
		return text, little
	case p.Partition == v.story.Partition:
		return v.lowerIfRepeated(aLot, text)
	case v.story.Partition != "", e.At < v.recording.Ready, elected && p.Text == firstTerm:
		return "", 0
	case elected && p.Partition != "meta":
		return text, least
	}
	return text, v.ofHost(e.Host)
}
