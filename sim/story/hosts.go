package story

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/oracle"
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
	// checked is the time of the latest restart by which the run checks the disks, or 0.
	checked env.Time
}

func newHosts(f *facts, r *replicas, m *members) *hosts {
	return &hosts{facts: f, replicas: r, members: m, told: tally{}}
}

// firstTerm is the term of the first leader of a raft group. A new group's log begins in term 1.
const firstTerm = 2

// Names of trace events of a node, besides those in package testbed.
const (
	leadershipChanged = "leadership of partitions changed"
	newAddress        = "node has another address"
	nodeBack          = "node back"
	raftWarns         = "raft warns"
)

// start describes the start of a process, and returns the event's relevance score.
func (h *hosts) start(e *recording.Event) (string, int) {
	text, worth := e.Host+" starts", h.replicas.hostWorth(e.Host)
	h.told[text]++
	switch {
	case e.At <= h.recording.Ready:
		return "", 0
	case h.told[text] == 1:
		return text, worth
	case !recording.IsNode(e.Host):
		return text + " again", worth
	case h.about.names(e.Host):
		worth = aLot
	}
	if text += " again, from what is on its disk"; e.At == h.checked {
		text += " (no fault: a run ends with this check)"
	}
	return text, worth
}

// note describes an event of the kind recording.Noted, such as a node's report about a partition,
// and returns its relevance score.
func (h *hosts) note(e *recording.Event) (string, int) {
	text, worth := noteWords(e), h.replicas.hostWorth(e.Host)
	switch {
	case e.Name == raftWarns:
		return "", 0 // a rate limit picks these events, so they say little about a failure
	case len(e.Parts) > 0:
		return h.partitionNote(e, &e.Parts[0])
	case e.At < h.recording.Ready:
		return "", 0
	}
	switch named := h.about.names(e.Host); e.Name {
	case recording.LosesPower:
		if named || h.replicas.heldBy(e.Host) {
			worth = aLot
		}
	case recording.Scripted:
		worth = most
	case recording.Logged:
		worth = some
	case recording.SyncFailed, recording.Warned:
		worth = aLot
	case recording.Closes:
		if worth = 0; h.members.reads(e.Host) {
			worth = h.members.worth()
		}
	case recording.Healed:
		text += ": faults end here, even if they were planned to last longer"
	case recording.FinalCheck:
		h.checked, worth = e.At, 0 // the starts that follow mention it
	case leadershipChanged:
		worth = 0 // each partition has a more detailed event of its own
	case testbed.NodeStopped:
		// An earlier stop is omitted, because the note about the end of the process has the same text.
		if worth = 0; named && e.At == h.endTime() {
			text, worth = shorten(e.Host+" stops with an error: "+e.Detail), most
		}
	case testbed.NodeServes:
		if e.At < h.endTime() {
			worth = 0 // the node's Started event covers this
		}
	case newAddress:
		if worth /= routine; named && h.about.Has(oracle.Addresses) {
			worth = aLot
		}
	default:
		if e.Name == nodeBack || e.Traced && e.Level == trace.Mark && e.Detail == "" {
			worth /= routine
		}
	}
	return text, worth
}

// routine divides the relevance score of events that happen in most runs.
const routine = 5

// noteWords quotes a note. A node's trace event appears as it does in the node's log.
func noteWords(e *recording.Event) string {
	if e.Traced {
		return shorten(e.Host + ": " + e.Text)
	}
	return shorten(strings.TrimSpace(e.Host + " " + e.Text))
}

// partitionNote describes a node's report about a partition, and returns its relevance score.
func (h *hosts) partitionNote(e *recording.Event, p *recording.Part) (string, int) {
	text, elected := fmt.Sprintf("%s (%s)", noteWords(e), strings.TrimSpace(p.Partition+" "+p.Text)), e.Name == testbed.BecameLeader
	if elected {
		text = strings.TrimSpace(fmt.Sprintf("%s became leader of %s %s", e.Host, p.Partition, p.Text))
	}
	switch {
	case p.Partition == h.about.partition && (h.about.Has(oracle.Consumers) || e.At < h.recording.Ready && !elected):
		return text, little
	case p.Partition == h.about.partition:
		return h.told.lowerIfRepeated(aLot, text)
	case h.about.partition != "", e.At < h.recording.Ready, elected && p.Term == firstTerm:
		return "", 0
	case elected && p.Group != api.MetaGroup:
		return text, least
	}
	return text, h.replicas.hostWorth(e.Host)
}
