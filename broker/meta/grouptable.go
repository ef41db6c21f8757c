package meta

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// groupKind describes a config of a group.
type groupKind struct {
	name string
	domain
	standard int64
	note     string
	// fallback, lowest and highest are the settings for the default, and for the bounds of a group's own value.
	// Only numbers have them. The bounds are least and most while those settings are not set.
	fallback, lowest, highest Setting
	least, most               int64
}

// These are places in groupKinds.
const (
	consumerSession = iota
	consumerHeartbeat
	shareSession
	shareHeartbeat
	lockDuration
	deliveryLimit
	maxLocks
	shareStart
	shareIsolation
	shareRenew
	consumerAssignment
	shareAssignment
	deadLetterTopic
	copyRecord
)

const (
	noteSession    = "a member that is silent for this long is removed"
	noteHeartbeat  = "the time between two heartbeats, but at most half a session"
	noteAssignment = "no effect: the coordinator assigns at once"
)

// groupKinds has the group configs of Kafka 4.4, apart from those of streams groups. They are stored by name.
// Once a cluster level is released, a new row or a wider domain needs the next.
//
// A partition needs two heartbeats to move, and they write nothing. So their default is below Kafka's 5 s.
var groupKinds = [...]groupKind{
	consumerSession:   groupRow("consumer.session.timeout.ms", millis(1000), 45_000, noteSession).within(45_000, minute),
	consumerHeartbeat: groupRow("consumer.heartbeat.interval.ms", millis(10), 1000, noteHeartbeat).within(1000, 15_000),
	shareSession:      groupRow("share.session.timeout.ms", millis(1000), 45_000, noteSession).within(45_000, minute),
	shareHeartbeat:    groupRow("share.heartbeat.interval.ms", millis(10), 1000, noteHeartbeat).within(1000, 15_000),
	lockDuration: groupRow("share.record.lock.duration.ms", ints(100, hour, "milliseconds"), 30_000,
		"how long a consumer holds a record before it is delivered again").within(1000, minute),
	deliveryLimit: groupRow("share.delivery.count.limit", ints(1, 25, "deliveries"), 5,
		"how often a record is delivered at most").within(2, 10),
	maxLocks: groupRow("share.partition.max.record.locks", ints(1, 10_000, "records"), 2000,
		"how many records of a partition may be in flight").within(100, 4000),
	shareStart: groupRow("share.auto.offset.reset", oneOf(StringConfig, "latest", "earliest", byDuration+"PnDTnHnMn.nS"), 0,
		"where the group begins in a partition that it has not read"),
	shareIsolation: groupRow("share.isolation.level", oneOf(StringConfig, "read_uncommitted", "read_committed"), 0,
		"read_committed waits for open transactions, and skips aborted ones"),
	shareRenew: groupRow("share.renew.acknowledge.enable", boolean, 1, "consumers may renew their locks"),

	consumerAssignment: groupRow("consumer.assignment.interval.ms", millis(0), 0, noteAssignment).within(0, 15_000),
	shareAssignment:    groupRow("share.assignment.interval.ms", millis(0), 0, noteAssignment).within(0, 15_000),

	deadLetterTopic: groupRow(api.DeadLetterTopicConfig,
		freeText("", isDeadLetterName, `the name of a topic that does not begin with "__", or ""`), 0,
		"the topic that gets a dead letter for each record that is rejected or out of deliveries"),
	copyRecord: groupRow("errors.deadletterqueue.copy.record.enable", boolean, 0,
		"a dead letter has the key and the value of its record, and not only headers"),
}

func millis(low int64) domain { return ints(low, math.MaxInt32, "milliseconds") }

func groupRow(name string, d domain, standard int64, note string) groupKind {
	return groupKind{name: name, domain: d, standard: standard, note: note, most: math.MaxInt64}
}

// within gives a config its three settings, named as in Kafka.
func (k groupKind) within(least, most int64) groupKind {
	setting := func(infix string) Setting { return Setting("group." + strings.Replace(k.name, ".", infix, 1)) }
	k.fallback, k.lowest, k.highest, k.least, k.most = setting("."), setting(".min."), setting(".max."), least, most
	return k
}

// groupSettings returns the rows of settingKinds that belong to the configs of groups.
func groupSettings() (list []settingKind) {
	for _, k := range groupKinds {
		row := func(name Setting, standard int64, note string, ceiling Setting) settingKind {
			return settingKind{name: name, domain: k.domain, standard: standard, note: note + k.name, level: api.ShareLevel, ceiling: ceiling, ofGroups: true}
		}
		if k.fallback != "" {
			list = append(list, row(k.fallback, k.standard, "the default of a group's ", ""),
				row(k.lowest, k.least, "the lower bound of a group's own ", k.highest), row(k.highest, k.most, "the upper bound of a group's own ", ""))
		}
	}
	return list
}

// groupKindNamed returns a place in groupKinds, or -1.
func groupKindNamed(name string) int {
	return slices.IndexFunc(groupKinds[:], func(k groupKind) bool { return k.name == name })
}

// The values of share.auto.offset.reset. A duration is added to startByAge, in milliseconds.
const (
	startLatest = iota
	startEarliest
	startByAge

	byDuration = "by_duration:"
)

// isoDuration matches a duration of ISO 8601 without months and years. Its numbers cannot overflow.
var isoDuration = regexp.MustCompile(`^(?i)P(?:(\d{1,10})D)?(?:T(?:(\d{1,10})H)?(?:(\d{1,10})M)?(?:(\d{1,10})(?:[.,](\d{0,9}))?S)?)?$`)

// parseGroupValue reads a value of the config at a place in groupKinds.
func parseGroupValue(c int, text string) (textValue, bool) {
	if duration, is := strings.CutPrefix(text, byDuration); is && c == shareStart {
		age, ok := parseDuration(duration)
		return textValue{text, startByAge + age}, ok
	}
	return groupKinds[c].read(text)
}

func parseDuration(text string) (milliseconds int64, ok bool) {
	parts := isoDuration.FindStringSubmatch(text)
	if parts == nil || strings.TrimRight(text, "PTpt") != text {
		return 0, false
	}
	parts[5] = (parts[5] + "000")[:3]
	for i, unit := range []int64{24 * hour, hour, minute, 1000, 1} {
		n, _ := strconv.ParseInt(parts[i+1], 10, 64) // a missing part counts as 0
		milliseconds += n * unit
	}
	return milliseconds, true
}

// GroupConfigInfo describes a config that groups have.
type GroupConfigInfo struct {
	Name string
	Type ConfigType
	// Default is the built-in value, and Values names all that settings can allow.
	Default, Values string
	Note            string
	// Setting holds the cluster's default, and Bounds names the built-in range of a group's own value. Only
	// numbers have the two.
	Setting, Bounds string
}

// AllGroupConfigs describes every config that groups have.
func AllGroupConfigs() (all []GroupConfigInfo) {
	for _, k := range groupKinds {
		info := GroupConfigInfo{Name: k.name, Type: k.typ, Default: k.format(k.standard), Values: k.describe(), Note: k.note}
		if k.fallback != "" {
			info.Setting, info.Bounds = string(k.fallback), k.format(k.least)+" to "+k.format(k.most)
		}
		all = append(all, info)
	}
	return all
}
