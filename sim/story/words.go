package story

import (
	"regexp"
	"strings"
)

// rewording replaces what matches a pattern.
type rewording struct {
	pattern *regexp.Regexp
	by      string
}

func reword(pattern, by string) rewording { return rewording{regexp.MustCompile(pattern), by} }

// rewordings turn recorded texts into sentences, and are applied in this order. The texts cannot be
// changed where they are made, because nodes log them, the trace hash covers some, and saved runs
// contain them.
var rewordings = []rewording{
	reword(`(^| )1 (node|write|byte|bit|segment|sector|read|partition|time)s\b`, "${1}1 $2"),
	reword(`\b(n\d+) at n\d+\b`, "$1"),
	{namedGroup, "$1"},
	reword(`name __groups, (id \d+, )?`, ""),
	reword(`records (c\d+\.\d+) to c\d+\.\d+\+(\d+)`, "record $1 and the next $2"),
	reword(`(c\d+\.\d+)(?: to |\.\.)c\d+\.\d+\+(\d+)(?: \(\d+\))?`, "$1 and the next $2"),
	reword(`and the next 1\b`, "and the next"),
	reword(`the log itself saw`, "the committed log has"),
	reword(`for the log itself`, "in the committed log"),
	reword(`\S+ \(commit by (member \d+ \(\w+\)) of group "[^"]*" of (\S+) at \d+ -> done\) commits (offset \d+)`, "$1 commits $3 of $2"),
	reword(`is to lead now`, "take the leadership over now"),
	reword(`is to lead (\d)`, "is the preferred leader of $1"),

	reword(`loses power: 0 bytes of \d+ writes? lost, \d+ torn, 0 names`, "loses power: no byte is lost"),
	reword(`loses power: (\d+ bytes?) of \d+ writes? lost, \d+ torn, 0 names`, "loses power, and with it $1 of unsynced data"),
	reword(`loses power: (\d+ bytes?) of \d+ writes? lost, \d+ torn, (\d+) names`, "loses power, and with it $1 of unsynced data and the creation or removal of $2 of its files"),
	reword(`^(\S+) bit-flip at`, "$1 gets a flipped bit at"),
	reword(`^(\S+) bad-sector at`, "$1 gets an unreadable sector at"),
	reword(`^(\S+) node serves: .*`, "$1 begins to serve requests"),
	reword(`^(\S+) node lost: (.*) has said nothing`, "$1 has heard nothing from $2"),
	reword(`^(\S+) node back: (.*), after .*`, "$1 hears from $2 again"),
	reword(`^(\S+) snapshot copy begun`, "$1 begins to copy a snapshot"),
	reword(`^(\S+) snapshot copy goes on`, "$1 goes on copying a snapshot"),
	reword(`^(\S+) snapshot installed`, "$1 has installed a snapshot"),
	reword(`^(\S+) snapshot offered again`, "$1 again offers a snapshot"),
	reword(`^(\S+) (damaged segment|leftover folder) (found|restored|removed)`, "$1 has $3 a $2"),
	reword(`^(\S+) leadership is handed over`, "$1 hands its leaderships over"),
	reword(`^(\S+) leadership lost`, "$1 is no longer leader"),
	reword(`^(\S+) preferred leader spread of (\S+)`, "$1 picks another preferred leader for $2, to balance the leaders"),
	reword(`^(\S+) the cluster's level was raised: level`, "$1 has raised the cluster's level to"),
	reword(`^(\S+ the meta group has no majority): this node.*`, "$1"),
	reword(`^(\S+) ends: the node was removed from its cluster.*`, "$1 ends, because it was removed from its cluster"),
	reword(`^(n\d+) (the |a |all |partitions |journal|disk |groups/)`, "$1: $2"),
}

// plain makes a recorded text more readable by applying each regexp replacement in rewordings.
func plain(text string) string {
	for _, r := range rewordings {
		text = r.pattern.ReplaceAllString(text, r.by)
	}
	return text
}

// line prepares a line of the story for display: it replaces node ids with host names, shortens
// long ids, and rephrases log messages as sentences.
func (n namer) line(text string) string {
	if !secondCluster.MatchString(text) {
		text = nodeNumber.ReplaceAllStringFunc(text, n.node)
	}
	if learner, address, found := strings.Cut(text, " "+newAddress); found {
		return learner + " now takes " + address + " for the address of " + n.ownerOf(address)
	}
	return plain(hostName.ReplaceAllString(longID.ReplaceAllString(text, "$1"), "$1"))
}

// secondCluster matches the host name of a node in a second cluster. Node ids in a line with such a
// name must not be translated to host names of the main cluster.
var secondCluster = regexp.MustCompile(`second\d`)

// newAddress is the prefix of the message that a node logs when a peer's address changes.
const newAddress = "node has another address: "

// ownerOf names the node that moved to an address, if exactly one did.
func (n namer) ownerOf(address string) string {
	const unknown = "another node"
	owner, moved := unknown, "is at "+address+" from now on"
	for i := range n.recording.Events {
		if e := &n.recording.Events[i]; e.Text == moved && e.Host != owner {
			if owner != unknown {
				return unknown
			}
			owner = e.Host
		}
	}
	return owner
}
