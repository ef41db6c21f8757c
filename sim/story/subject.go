package story

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// subject says what a failure is about. Most of it is read from the failure message.
type subject struct {
	// Tell copies name, detail, partition, offset and record from the fields of Story with the same
	// names. Before that, partition is the first partition that the message mentions.
	name, detail, partition string
	offset                  api.Offset
	record                  histories.Value
	// These are the first log entry, user and path that the message mentions. The path is that of a
	// segment file or its folder.
	entry      api.Index
	user, path string
	// hosts are the nodes and clients that the message names, and memberIDs the members, such as
	// "member 4".
	hosts, memberIDs []string
	// These flags say what the message is about:
	//   - members: a consumer group
	//   - votes: an election
	//   - replicas: a partition's replica set
	//   - addresses: node addresses
	//   - syncs: disk syncs
	members, votes, replicas, addresses, syncs bool
	// levels: the message is about cluster levels.
	levels bool
	// balance: the message is about a partition whose preferred leader does not lead.
	balance bool
	// stuck: the failure is that something did not happen.
	stuck bool
}

func (s *subject) names(host string) bool { return slices.Contains(s.hosts, host) }

var (
	entryNumber   = regexp.MustCompile(`\b(?:entry|index) (\d+)\b`)
	groupOrFolder = regexp.MustCompile(`\bgroup(?: |s/)(\d+)\b`)
	partitionOf   = regexp.MustCompile(`\bpartition (\d+) of ([\w-]+)`)
	partitionName = regexp.MustCompile(`([\w.-]+)/(\d+)\b`)
	userName      = regexp.MustCompile(`\buser\d+\b`)
	segmentPath   = regexp.MustCompile(`\bgroups/[\d/-]+`)
	ofMembers     = regexp.MustCompile(`\bmember \d|\bgroup "|\bconsumer group\b`)
	ofVotes       = regexp.MustCompile(`\b(vote[sd]?|leads?)\b`)
	ofReplicas    = regexp.MustCompile(`\b(voters|learners|replicas|move)\b`)
	ofAddresses   = regexp.MustCompile(`\baddress\b|\d\.\d+:9092`)
	nodeName      = regexp.MustCompile(`^n\d+$`)
	hostName      = regexp.MustCompile(`\b([a-z]+\d+):9092\b`)
	host          = regexp.MustCompile(`\b(?:raw|(?:[a-z]|second|newcomer-to-second)\d+)\b`)
)

// subject returns what the finding with this name and message is about.
func (n namer) subject(name, message string) subject {
	about := subject{
		partition: n.partition(message), user: userName.FindString(message), path: segmentPath.FindString(message),
		hosts:     host.FindAllString(memberNumber.ReplaceAllStringFunc(message, n.member), -1),
		memberIDs: memberNumber.FindAllString(message, -1),
		members:   ofMembers.MatchString(message) && !groupNumber.MatchString(message),
		replicas:  ofReplicas.MatchString(message), addresses: ofAddresses.MatchString(message),
		syncs: strings.Contains(message, "synced"), stuck: name == string(testbed.Stuck) || strings.Contains(message, "ms after the heal"),
	}
	about.levels = strings.Contains(message, "level")
	about.votes = ofVotes.MatchString(message) && !about.replicas
	if name == "unbalanced" {
		about.balance, about.votes = strings.Contains(message, "but its preferred leader"), false
		if !about.balance { // the message names a partition only as an example
			about.partition = ""
		}
	}
	if name == "mark-not-durable" {
		about.path = about.path[:strings.LastIndex(about.path, "/")+1] // a mark covers the whole folder
	}
	if r := n.recording; strings.Contains(name, "-input-") || r.Found > 0 && r.Found <= len(r.Events) && r.Events[r.Found-1].Host == rogue {
		about.hosts = append(about.hosts, rogue)
	}
	if found := entryNumber.FindStringSubmatch(message); found != nil {
		index, _ := strconv.ParseUint(found[1], 10, 64) // on overflow, the index matches no entry
		about.entry = api.Index(index)
	}
	return about
}

// partition returns the first partition that a message names, or "". If several topics had the same
// name, it takes the latest.
func (n namer) partition(message string) string {
	names := n.recording.Names
	if found := groupOrFolder.FindStringSubmatch(message); found != nil {
		group, _ := strconv.ParseUint(found[1], 10, 64) // on overflow, the id matches no group
		return names[api.GroupID(group)]
	}
	for _, found := range partitionName.FindAllStringSubmatch(partitionOf.ReplaceAllString(message, "$2/$1"), -1) {
		for _, group := range slices.Backward(slices.Sorted(maps.Keys(names))) {
			name := names[group]
			if name == found[0] || strings.HasPrefix(name, found[1]+".") && strings.HasSuffix(name, "/"+found[2]) {
				return name
			}
		}
	}
	return ""
}

// rogue is the client that breaks rules on purpose.
const rogue = "raw"

// incarnation matches the suffix of a partition name, such as ".1/0" in "orders.1/0". The optional
// ".1" distinguishes topics created under the same name, and "/0" is the partition.
var incarnation = regexp.MustCompile(`(\.\d+)?/\d+$`)
