package replica_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/replica"
)

// commands has a function for each command of the test scripts in testdata. A command without the
// name of a node applies to all nodes.
var commands = map[string]func(c *cluster, words []string){
	// cluster NODE...: starts new nodes, and makes the first one the leader.
	"cluster": func(c *cluster, words []string) {
		var founders []api.ReplicaID
		for range words {
			founders = append(founders, c.add().id)
		}
		for _, n := range c.nodes {
			n.start(func(cfg replica.Config) { replica.Bootstrap(cfg, founders, n.begun) })
		}
		c.workUntilIdle()
		c.elect(c.nodes[0])
	},
	// direct: the nodes that start from now on write records directly, to large segments.
	"direct": func(c *cluster, _ []string) { c.direct, c.segmentBytes = true, 1<<20 },
	// join NODE: adds a node whose replica has no log yet.
	"join": func(c *cluster, _ []string) {
		n := c.add()
		n.start(func(cfg replica.Config) { replica.Join(cfg, n.begun) })
	},
	// append RECORD... [to NODE]: a client appends records through the leader, or through NODE.
	"append": func(c *cluster, words []string) {
		to := c.leader()
		if i := slices.Index(words, "to"); i >= 0 {
			to, words = c.node(words[i+1]), words[:i]
		}
		to.propose(words...)
	},
	// keep from OFFSET: retention drops the records below OFFSET.
	"keep": func(c *cluster, words []string) {
		c.leader().propose(keepFrom + words[1])
	},
	// read NODE: a client starts a linearizable read on NODE.
	"read": forEachNode(func(n *node) {
		n.do(func(r *replica.Replica) {
			r.Read(func(err error) {
				if err != nil {
					n.say("fails the read: " + err.Error())
					return
				}
				n.say("may answer the read")
			})
		})
	}),
	// elect NODE: the other nodes forget their leader, and NODE starts an election.
	"elect": forEachNode(func(n *node) { n.elect(n) }),
	// members NODE... [learners NODE...]: changes the members of the raft group to these nodes.
	"members": func(c *cluster, words []string) {
		var want replica.Membership
		into := &want.Voters
		for _, w := range words {
			if w == "learners" {
				into = &want.Learners
				continue
			}
			*into = append(*into, c.node(w).id)
		}
		c.reconcile(want)
	},
	// wait TICKS: advances the leaders' clocks by this many ticks.
	"wait": func(c *cluster, words []string) {
		ticks, _ := strconv.Atoi(words[0])
		c.tickLeaders(ticks)
	},

	// timeout NODE...: the longest election timeout passes for these nodes.
	"timeout": forEachNode(func(n *node) { n.do(func(r *replica.Replica) { r.Tick(2 * replica.ElectionTicks(0)) }) }),
	// strain: the links count as full from now on.
	"strain": forEachNode(func(n *node) { n.strained = true }),
	// transfer NODE: the leader hands over to NODE.
	"transfer": forEachNode(func(n *node) { n.leader().do(func(r *replica.Replica) { r.Transfer(n.id) }) }),
	// stall NODE...: the disks of these nodes accept writes, but sync nothing until "resume".
	"stall": forEachNode(func(n *node) { n.stalled = true }),
	"resume": forEachNode(func(n *node) {
		held := n.held
		n.stalled, n.held = false, nil
		for _, sync := range held {
			sync()
		}
	}),
	// cut NODE...: no message reaches these nodes or leaves them until "heal".
	"cut": forEachNode(func(n *node) { n.cut = true }),
	"heal": func(c *cluster, words []string) {
		forEachNode(func(n *node) { n.cut = false })(c, words)
		c.tickLeaders(heartbeat)
	},
	// crash NODE...: these nodes lose power, and all data that is not synced. With "when LINE", the
	// node loses power when this line is printed.
	"crash": func(c *cluster, words []string) {
		if i := slices.Index(words, "when"); i >= 0 {
			c.traps[strings.Join(words[i+1:], " ")] = words[0]
			return
		}
		forEachNode((*node).losePower)(c, words)
	},
	// start NODE...: these nodes start again after a crash.
	"start": func(c *cluster, words []string) {
		forEachNode((*node).restart)(c, words)
		c.tickLeaders(heartbeat)
	},
	// destroy NODE: removes the replica from NODE for good, as after a move to another node.
	"destroy": forEachNode(func(n *node) {
		n.do(func(r *replica.Replica) { r.Destroy(func() { n.say("has removed its log") }) })
	}),

	"checkpoint": forEachNode(func(n *node) { n.do((*replica.Replica).Checkpoint) }),
	// scrub NODE...: these nodes look for damage in all of their segments.
	"scrub": forEachNode(func(n *node) { n.do(func(r *replica.Replica) { r.Scrub(1 << 20) }) }),
	// damage NODE FILE [first]: flips a bit in the last byte of a segment, or in its first byte.
	//
	// lose NODE FILE: removes a segment.
	"damage": func(c *cluster, words []string) {
		n := c.node(words[0])
		file := n.file(words[1])
		position := len(n.disk.Contents(file)) - 1
		if slices.Contains(words, "first") {
			position = 0
		}
		n.disk.Flip(file, int64(position), 0)
	},
	"lose": func(c *cluster, words []string) {
		n := c.node(words[0])
		n.disk.LoseFile(n.file(words[1]))
	},
	// fail NODE: the next sync of NODE's disk fails.
	"fail": forEachNode(func(n *node) { n.disk.FailSync() }),
	// backup NODE: copies the node's data folder.
	//
	// restore NODE: replaces the node's data folder with this copy.
	"backup":  forEachNode((*node).backUp),
	"restore": forEachNode((*node).restore),
	// log: prints the records of each node. A record is in parentheses if the node does not know
	// that it is committed.
	"log": forEachNode(func(n *node) { n.story = append(n.story, line{who: n.String() + ":", does: n.log()}) }),
	// files: prints the names of each node's segments.
	"files": forEachNode(func(n *node) {
		var files []string
		for _, name := range n.segments() {
			files = append(files, segmentName(name))
		}
		n.say("has", strings.Join(files, " "))
	}),
}

// forEachNode makes a command that calls do for each named node, or for all nodes if none is named.
func forEachNode(do func(*node)) func(*cluster, []string) {
	return func(c *cluster, words []string) {
		nodes := c.nodes
		if len(words) > 0 {
			nodes = nil
		}
		for _, w := range words {
			nodes = append(nodes, c.node(w))
		}
		for _, n := range nodes {
			do(n)
		}
		c.workUntilIdle()
	}
}

// reconcile calls the leader's Reconcile until the group has the wanted members. It stops if there
// is no leader.
func (c *cluster) reconcile(want replica.Membership) {
	for range 30 {
		n, settled := c.leader(), false
		if n == nil {
			return
		}
		n.do(func(r *replica.Replica) { settled = r.Reconcile(want) })
		if settled {
			return
		}
		c.tickLeaders(1)
	}
}

func (n *node) propose(commands ...string) {
	n.do(func(r *replica.Replica) {
		for _, data := range commands {
			switch err := r.Propose([]byte(data)); {
			case err != nil:
				n.say("refuses", data)
			case !strings.HasPrefix(data, keepFrom):
				n.waiting = append(n.waiting, data)
			}
		}
	})
}

func (n *node) backUp() {
	n.backup = make(map[string][]byte)
	for _, name := range n.disk.Names() {
		n.backup[name] = bytes.Clone(n.disk.Contents(name))
	}
}

func (n *node) restore() {
	n.disk.Wipe()
	h := n.disk.Open(func(func(env.Process)) {})
	for i, name := range slices.Sorted(maps.Keys(n.backup)) {
		h.Create(name, 0)
		h.Append(name, n.backup[name])
		h.Sync(env.Ticket(2*i), name)
		h.Sync(env.Ticket(2*i+1), env.Above(name))
	}
}

// log lists the records of a replica.
func (n *node) log() string {
	if !n.hasOpenReplica() {
		return "-"
	}
	var records []string
	committed := n.records()
	for at := n.machine.start; at < n.machine.next; at++ {
		records = append(records, committed[at])
	}
	image := n.journal.Image(group)
	for _, e := range image.Entries(max(n.replica.Applied()+1, image.First()), image.Last()+1, 1<<20) {
		records = append(records, "("+name(e)+")")
	}
	if n.machine.start > 0 {
		records = append([]string{fmt.Sprintf("from %d on:", n.machine.start)}, records...)
	}
	return strings.Join(records, " ")
}

// heartbeat is the number of ticks between two heartbeats of a leader.
const heartbeat = 3

// file returns the full name of a segment. Test scripts leave out its folder and leading zeros.
func (n *node) file(name string) string {
	files := n.segments()
	i := slices.IndexFunc(files, func(file string) bool { return segmentName(file) == name })
	if i < 0 {
		n.t.Fatalf("%v has no %s", n, name)
	}
	return files[i]
}

// segments returns the names of the files of a replica's log, oldest first.
func (n *node) segments() []string {
	return slices.DeleteFunc(n.disk.Names(), func(name string) bool { return !isSegment(name) })
}

func isSegment(file string) bool { return strings.HasSuffix(file, ".seg") }

// segmentName returns a segment's name without its folder and without leading zeros.
func segmentName(file string) string {
	return strings.TrimLeft(file[strings.LastIndexByte(file, '/')+1:], "0")
}
