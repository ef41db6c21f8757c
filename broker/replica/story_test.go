package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/trace"
)

// TestStories runs the scripts in testdata. Each command stands above "----", and its expected
// output below. After an intended change of behaviour, write the outputs again:
//
//	go test ./broker/replica -run Stories -rewrite
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		c := newCluster(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			c.t = t
			command, known := commands[d.Cmd]
			if !known {
				d.Fatalf(t, "there is no command %q", d.Cmd)
			}
			c.story = nil
			command(c, arguments(d))
			c.workUntilIdle()
			return c.story.tell(d.HasArg(withSteps))
		})
		c.t = t
		for line := range c.traps {
			t.Errorf("the story never gets to %q", line)
		}
		c.checkAfterPowerLoss()
	})
}

// withSteps, as the last word of a script command, adds details such as syncs and votes to the
// command's output.
const withSteps = "steps"

// arguments returns the words after a command's name, without the word withSteps.
func arguments(d *datadriven.TestData) (words []string) {
	for _, a := range d.CmdArgs {
		if a.Key != withSteps {
			words = append(words, a.Key)
		}
	}
	return words
}

// story lists the output lines since the last command.
type story []line

// line is one line of a script's output: a node (who), its action (does), and the records or files
// involved (with). step marks a detail, such as a sync, that is printed only on request.
type line struct {
	who, does string
	with      []string
	step      bool
}

func (l line) String() string {
	return strings.Join(append([]string{l.who, l.does}, l.with...), " ")
}

// tell formats the output lines as text. Details such as syncs and votes are included only if steps
// is true. Consecutive lines with the same node and action are merged into one.
func (s story) tell(steps bool) string {
	var told story
	for _, l := range s {
		last := len(told) - 1
		switch {
		case l.step && !steps:
		case last >= 0 && told[last].String() == l.String():
		case last < 0 || len(l.with) == 0 || told[last].who != l.who || told[last].does != l.does:
			told = append(told, l)
		case !slices.Contains(told[last].with, l.with[0]):
			told[last].with = slices.Concat(told[last].with, l.with)
		}
	}
	var b strings.Builder
	for _, l := range told {
		fmt.Fprintln(&b, l)
	}
	return b.String()
}

func (n *node) say(does string, with ...string) {
	n.add(line{who: n.String(), does: does, with: with})
}

func (n *node) step(does string, with ...string) {
	n.add(line{who: n.String(), does: does, with: with, step: true})
}

// add appends a line to the test's output. A script can schedule a node's power failure for the
// moment when a given line is printed (n.traps); add triggers that failure.
func (n *node) add(l line) {
	if n.dying {
		return
	}
	n.story = append(n.story, l)
	if name, set := n.traps[l.String()]; set {
		delete(n.traps, l.String())
		n.node(name).say("loses power")
		n.node(name).dying = true
	}
}

// tellUpdate adds an output line for each part of a journal update, with the given verb ("writes"
// or "syncs"). It adds nothing until the replica is open.
func (n *node) tellUpdate(does string, u journal.Update) {
	if !n.hasOpenReplica() {
		return
	}
	if u.Install != nil {
		n.step(does, fmt.Sprintf("the installation of a log up to entry %d", u.Install.Index))
	}
	if h := u.Hard; h != nil && (h.Term != n.hard.Term || h.Vote != n.hard.Vote) {
		n.step(does, termAndVote(*h))
	}
	for _, e := range u.Entries {
		if slices.ContainsFunc(u.Extents, func(x journal.Extent) bool { return uint64(x.Index) == e.GetIndex() }) {
			n.step(does, fmt.Sprintf("the extent of entry %d", e.GetIndex()))
			continue
		}
		n.step(does, name(e))
	}
	if u.Checkpoint != nil && u.Install == nil {
		n.step(does, fmt.Sprintf("a checkpoint at entry %d", u.Checkpoint.Index))
	}
	if u.Destroyed != 0 {
		n.step(does, "that its replica is destroyed")
	}
}

func termAndVote(h journal.HardState) string {
	if h.Vote == 0 {
		return fmt.Sprintf("term %d", h.Term)
	}
	return fmt.Sprintf("term %d with its vote for n%d", h.Term, h.Vote)
}

// name returns the name by which test scripts refer to an entry.
func name(e *raftpb.Entry) string {
	switch {
	case e.GetType() != raftpb.EntryNormal:
		return "members"
	case len(e.GetData()) == 0:
		return fmt.Sprintf("start-of-term-%d", e.GetTerm())
	}
	return string(e.GetData())
}

// tellMessage adds a line about a raft message if it is about a vote or confirms entries.
func (n *node) tellMessage(m *raftpb.Message) {
	to := fmt.Sprintf("n%d", m.GetTo())
	switch m.GetType() {
	case raftpb.MsgVote:
		n.step("asks for the votes of", to)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		if m.GetReject() {
			n.step("refuses its vote to", to)
		} else if m.GetType() == raftpb.MsgVoteResp {
			n.step("votes for", to)
		}
	case raftpb.MsgAppResp:
		at := position{api.Term(m.GetTerm()), api.Index(m.GetIndex())}
		if m.GetReject() || at.index == 0 || at.term == n.confirmed.term && at.index <= n.confirmed.index {
			return
		}
		n.confirmed = at
		if e := n.journal.Image(group).Entries(at.index, at.index+1, 1); len(e) == 1 {
			n.step("confirms", name(e[0]))
		} else {
			n.step(fmt.Sprintf("confirms all up to entry %d", at.index))
		}
	}
}

// tellMembers adds the voters and learners to the test's output when a leader has applied a new
// configuration.
func (n *node) tellMembers() {
	if !n.hasOpenReplica() || n.dying {
		return
	}
	conf, index := n.replica.Conf()
	if index == n.conf {
		return
	}
	n.conf = index
	if !n.leads {
		return
	}
	n.say(members(conf))
	if n.members = ""; len(conf.GetVotersOutgoing()) == 0 {
		n.members = members(conf)
	}
}

func members(conf *raftpb.ConfState) string {
	s := "has the voters " + names(conf.GetVoters())
	if old := conf.GetVotersOutgoing(); len(old) > 0 {
		s += ", and still " + names(old)
	}
	if learners := conf.GetLearners(); len(learners) > 0 {
		s += ", and as learners " + names(learners)
	}
	return s
}

func names(ids []uint64) string {
	var list []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		list = append(list, fmt.Sprintf("n%d", id))
	}
	return strings.Join(list, " ")
}

// notes maps the names of a replica's trace events to their wording in the test's output.
var notes = map[string]string{
	"snapshot copy begun":      "begins to copy the log",
	"snapshot copy goes on":    "goes on with the copy",
	"snapshot installed":       "has copied the log",
	"snapshot offered again":   "offers its log again",
	"leftover folder removed":  "removes a log that does not count",
	"damaged segment found":    "finds the damage in",
	"damaged segment restored": "has repaired",
	"direct writes resumed":    "",
	"forecast corrected":       "corrects a header",
	"forecasts held":           "",
	"direct write replaced":    "has to replace what it wrote directly",
	"direct writes recovered":  "reads its direct writes into the journal",
	"became leader":            "", // no line, because node.Changed prints one
}

// note adds a line to the test's output for a trace event of the replica.
func (n *node) note(e trace.Event) {
	words, known := notes[e.Name]
	switch {
	case !known:
		n.say("notes: " + e.Name)
	case e.File != "":
		n.say(words, segmentName(e.File))
	case words != "":
		n.say(words)
	}
}
