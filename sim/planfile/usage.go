package planfile

import (
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/plan"
)

// usage says which fields a kind of fault takes.
type usage struct {
	hits scope
	// extra lists the fields besides target, strength and those of every fault.
	extra string
	// strength is zero if the kind takes none.
	strength span
}

// scope is what the target of a fault selects.
type scope string

const (
	nothing    scope = ""
	aNode      scope = "node"
	aPartition scope = "partition"
	aTopic     scope = "topic"
)

// span is the default and the range of a strength. With a unit, it is written as a duration.
type span struct {
	usual, low, high int64
	unit             time.Duration
}

func number(usual, low, high int64) span { return span{usual, low, high, 0} }

const (
	powerLoss = "for lose mix tear"
	hour      = 3_600_000
)

var usages = map[plan.Kind]usage{
	plan.Crash:          {aNode, powerLoss, span{}},
	plan.CrashAll:       {nothing, powerLoss, span{}},
	plan.CrashLoop:      {aNode, powerLoss, number(3, 1, 100)},
	plan.Kill:           {aNode, "for", span{}},
	plan.Pause:          {aNode, "for", span{}},
	plan.SlowNode:       {aNode, "for", number(10, 1, 1000)},
	plan.Shutdown:       {aNode, "for", span{}},
	plan.RollingRestart: {nothing, "for", span{}},
	plan.Upgrade:        {aNode, "for", number(int64(api.HighestLevel), 0, int64(api.HighestLevel))},
	plan.Readdress:      {aNode, "for inward", number(1, 1, 12)},
	plan.RackLoss:       {aNode, powerLoss, span{}},
	plan.SetRack:        {aNode, "for rack", span{}},
	plan.CrashClient:    {nothing, "for client", span{}},
	plan.PauseClient:    {nothing, "for client", span{}},

	plan.SlowDisk:      {aNode, "for", number(20, 2, 1000)},
	plan.StallDisk:     {aNode, "for", span{}},
	plan.FullDisk:      {aNode, "for", number(plan.ReserveBytes/1024*3/4, 0, 1<<20)},
	plan.BitFlip:       {aNode, "", number(3, 1, 1000)},
	plan.BadSector:     {aNode, "", number(3, 1, 1000)},
	plan.Misdirect:     {aNode, "", span{}},
	plan.StaleRead:     {aNode, "", number(3, 1, 1000)},
	plan.LostSegment:   {aNode, "for between_entries", number(1, 1, 1000)},
	plan.LostDisk:      {aNode, "for", span{}},
	plan.SecondCluster: {aNode, "for inward", span{}},
	plan.JournalRot:    {aNode, "", span{}},
	plan.LostJournal:   {aNode, "", number(1, 1, plan.NewestFileOnly)},
	plan.LostMajority:  {aNode, powerLoss + " inward", number(1, 1, 4)},
	plan.OldImage:      {nothing, "", span{}},
	plan.FailWrite:     {aNode, "", span{}},
	plan.FailSync:      {aNode, "", span{}},

	plan.Weather:    {nothing, "for worse", span{}},
	plan.Isolate:    {aNode, "for", span{}},
	plan.CutOff:     {aNode, "for", span{}},
	plan.OneWay:     {aNode, "for inward", span{}},
	plan.CutPair:    {aNode, "for", span{}},
	plan.Flap:       {aNode, "for", number(6, 2, 1000)},
	plan.CutClients: {aNode, "for", span{}},
	plan.CutClient:  {aNode, "for client", span{}},
	plan.Bridge:     {aNode, "for one_way", span{}},
	plan.Ring:       {aNode, "for one_way", span{}},

	plan.Drift:       {aNode, "for", number(1100, 500, 2000)},
	plan.Freeze:      {aNode, "for", span{}},
	plan.WallJump:    {aNode, "for inward", span{hour, 1, 10_000 * hour, time.Millisecond}},
	plan.ClientClock: {nothing, "for client", number(1100, 500, 2000)},

	plan.Malformed:     {aNode, "", number(40, 1, 1000)},
	plan.RogueProducer: {aPartition, "for", number(40, 1, 1000)},
	plan.RogueMember:   {nothing, "for", number(40, 1, 1000)},
	plan.SetOffsets:    {nothing, "", number(20, 1, 100)},

	plan.AbortTransactions: {nothing, "for", span{}},
	plan.LateRequests:      {nothing, "for", span{}},
	plan.DeleteGroup:       {nothing, "", span{}},

	plan.Join:         {nothing, "", span{}},
	plan.Leave:        {aNode, "", span{}},
	plan.Move:         {aPartition, "", span{}},
	plan.Elect:        {aPartition, "", number(0, 0, 1)},
	plan.AddReplica:   {aPartition, "", span{}},
	plan.DropReplica:  {aPartition, "", span{}},
	plan.RenewReplica: {aPartition, "", span{}},
	plan.CancelMove:   {aPartition, "", span{}},
	plan.Reassign:     {aPartition, "", number(0, 0, 1)},
	plan.Rebalance:    {nothing, "", number(2, 1, 100)},
	plan.SetReplicas:  {aTopic, "", number(2, 1, 7)},
	plan.Permit:       {nothing, "", number(10, 0, 100)},

	plan.RetainTime:    {aTopic, "", span{12_000, 0, 24 * hour, time.Millisecond}},
	plan.RetainBytes:   {aTopic, "", number(32<<10, 0, 64<<20)},
	plan.CleanupPolicy: {aTopic, "", number(1, 0, 2)},
	plan.SegmentBytes:  {aTopic, "", number(8<<10, 0, 64<<20)},
	plan.MessageBytes:  {aTopic, "", number(2<<10, 0, 1<<20)},
	plan.AddPartitions: {aTopic, "", number(1, 1, 100)},

	plan.DeleteRetention: {aTopic, "", span{1_000, 0, 24 * hour, time.Millisecond}},
	plan.MinLag:          {aTopic, "", span{1_000, 0, 24 * hour, time.Millisecond}},
	plan.MaxLag:          {aTopic, "", span{1_000, 0, 24 * hour, time.Millisecond}},
	plan.DirtyRatio:      {aTopic, "", number(10, 0, 100)},
}

// fields lists the fields that a fault takes. A moment gives any fault a target, whose events count.
func (u usage) fields(m plan.Moment) []string {
	names := append([]string{"kind", "at", "moment"}, strings.Fields(u.extra)...)
	if u.hits != nothing || m != plan.AtOnce {
		names = append(names, "target")
	}
	if u.strength != (span{}) {
		names = append(names, "strength")
	}
	if m != plan.AtOnce {
		names = append(names, "event", "nth", "delay")
	}
	return names
}

func (u usage) takes(name string) bool { return slices.Contains(u.fields(plan.AtOnce), name) }
