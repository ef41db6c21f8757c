package story

import "github.com/reprise-mq/reprise/sim/plan"

// effects describes the kinds of faults whose names are not self-explanatory. A # in the text is
// replaced by the fault's numeric parameter, plan.Fault.Strength.
var effects = map[plan.Kind]string{
	plan.Crash:             "it loses power, and with it what was not synced",
	plan.Kill:              "its process ends, and its disk keeps the writes that had reached it",
	plan.Pause:             "its process stands still, and then goes on",
	plan.Freeze:            "its clock stands still",
	plan.Isolate:           "it is cut off from the other nodes, but not from clients",
	plan.CutOff:            "it is cut off from nodes and clients",
	plan.OneWay:            "its links to the other nodes work in one direction only",
	plan.Flap:              "its links to the other nodes break again and again",
	plan.Bridge:            "it alone reaches both halves of the other nodes",
	plan.Ring:              "each node reaches only its neighbours",
	plan.Weather:           "messages are delayed, lost or doubled",
	plan.Misdirect:         "a write to a segment goes to a wrong place",
	plan.StaleRead:         "reads of segments miss a write",
	plan.JournalRot:        "it is killed, and a bit of its journal flips",
	plan.OldImage:          "a removed node starts on its old disk",
	plan.LostMajority:      "all but at most # are destroyed, and an operator recovers the cluster from the rest",
	plan.SecondCluster:     "it loses its disk, and founds another cluster at its old address",
	plan.RogueProducer:     "the client raw breaks the rules of sequences and epochs",
	plan.RogueMember:       "the client raw joins the group, and breaks its rules",
	plan.Move:              "an operator moves a replica to another node",
	plan.AddReplica:        "an operator adds a replica",
	plan.DropReplica:       "an operator removes a replica",
	plan.RenewReplica:      "an operator replaces a replica by an empty one",
	plan.CancelMove:        "an operator takes a change of its replicas back",
	plan.Reassign:          "an operator cancels its reassignment",
	plan.CleanupPolicy:     "the topic's policy becomes compact,delete",
	plan.DeleteRetention:   "the topic keeps tombstones for # ms",
	plan.MinLag:            "the topic's records are not compacted for # ms",
	plan.MaxLag:            "the topic's records are due for compaction after # ms",
	plan.DirtyRatio:        "the topic is compacted when # percent of it is new",
	plan.SetReplicas:       "the topic is to have # replicas",
	plan.Leave:             "its replicas move away, and it leaves the cluster",
	plan.RetainTime:        "the topic keeps records for # ms",
	plan.RetainBytes:       "the topic keeps # bytes",
	plan.Permit:            "an operator creates this user, and changes its password and its ACLs",
	plan.AbortTransactions: "an operator aborts the transactions that are open",
	plan.LateRequests:      "it sends requests of coordinators and participants again, up to a second later",
	plan.DeleteGroup:       "an operator tries to delete this group while a transaction has staged an offset for it",
	plan.SetOffsets:        "an operator commits and resets the offsets of this idle group, and deletes it",
	plan.CrashAll:          "all nodes lose power",
	plan.RackLoss:          "all nodes of one rack lose power",
	plan.SetRack:           "killed, and restarted in another rack",
	plan.Rebalance:         "an operator rebalances the replicas",
	plan.CrashLoop:         "it loses power # times",
	plan.SlowNode:          "its process reacts late",
	plan.Upgrade:           "it restarts with a release that knows cluster levels up to #",
	plan.Readdress:         "killed, and restarted at another address",
	plan.SlowDisk:          "its disk takes # times as long",
	plan.StallDisk:         "its disk does not respond",
	plan.FullDisk:          "its disk has # KiB left",
	plan.BitFlip:           "damage to # bits of its segments",
	plan.BadSector:         "it cannot read # sectors of its segments",
	plan.LostSegment:       "it is killed, and loses all or the end of # segments",
	plan.CutPair:           "it is cut off from one other node",
	plan.CutClients:        "the clients cannot reach it",
	plan.CutClient:         "one client cannot reach it",
	plan.Drift:             "its clock counts # ms in a second",
	plan.ClientClock:       "its clock counts # ms in a second",
	plan.WallJump:          "its wall clock is wrong by # ms",
	plan.Malformed:         "the client raw sends it invalid requests",
	plan.Elect:             "an operator cancels the choice of its leader",
	plan.SegmentBytes:      "the topic's segments take # bytes",
	plan.MessageBytes:      "the topic takes batches of up to # bytes",
	plan.AddPartitions:     "the topic grows by # partitions",
}

// variant is a kind of fault together with one value of its parameter, plan.Fault.Strength.
type variant struct {
	kind     plan.Kind
	strength int64
}

// variants describes the faults for which a certain value of plan.Fault.Strength has a special
// meaning.
var variants = map[variant]string{
	{plan.Elect, 0}:           "an operator chooses its leader",
	{plan.FullDisk, 0}:        "its writes fail, though it sees free space",
	{plan.LostJournal, 2}:     "only the newest file is gone",
	{plan.Reassign, 0}:        "an operator names new nodes for its replicas",
	{plan.CleanupPolicy, 0}:   "back to the default",
	{plan.CleanupPolicy, 1}:   "the topic's policy becomes compact",
	{plan.RetainTime, 0}:      "the topic's limit of age is removed",
	{plan.RetainBytes, 0}:     "the topic's limit of size is removed",
	{plan.SegmentBytes, 0}:    "back to the default",
	{plan.MessageBytes, 0}:    "back to the default",
	{plan.DeleteRetention, 0}: "back to the default",
	{plan.MinLag, 0}:          "back to the default",
	{plan.MaxLag, 0}:          "back to the default",
	{plan.DirtyRatio, 0}:      "back to the default",
	{plan.Permit, 1}:          "an operator creates this user and its ACL, then deletes the user",
	{plan.Permit, 2}:          "an operator creates this user and its ACL, then changes the password and deletes the ACL",
}
