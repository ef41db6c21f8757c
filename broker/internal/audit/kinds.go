package audit

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// class says whether the requests of a kind are administrative.
type class func(*api.Request) bool

func always(*api.Request) bool { return true }

func never(*api.Request) bool { return false }

// kinds classifies each kind of request in api.proto. A denial is logged for any kind.
var kinds = map[string]class{
	// Topics and records.
	"create_topic":   func(q *api.Request) bool { return !q.GetCreateTopic().GetValidateOnly() },
	"alter_topic":    func(q *api.Request) bool { return !q.GetAlterTopic().GetValidateOnly() },
	"add_partitions": func(q *api.Request) bool { return !q.GetAddPartitions().GetValidateOnly() },
	"delete_topic":   always,
	"delete_records": always,
	// Only a partition's first range is logged, because a restore sends a request for every few megabytes.
	"restore_records": func(q *api.Request) bool {
		return q.GetRestoreRecords().GetFrom() == 0 && q.GetRestoreRecords().GetTo() > 0
	},

	// The cluster.
	"alter_settings":    func(q *api.Request) bool { return !q.GetAlterSettings().GetValidateOnly() },
	"recover_partition": func(q *api.Request) bool { return q.GetRecoverPartition().GetPlan() != nil },
	"move_replica":      always,
	"reassign":          always,
	"elect_leader":      always,
	"remove_node":       always,
	"drain_node":        always,
	"demote_node":       always,

	// Users, ACLs and quotas. An export of the salted keys changes nothing, but lets its owner guess passwords.
	"describe_users":   func(q *api.Request) bool { return q.GetDescribeUsers().GetWithCredentials() },
	"put_user":         always,
	"alter_credential": always,
	"delete_user":      always,
	"create_acls":      always,
	"delete_acls":      always,
	"alter_quotas":     always,

	// Groups and transactions.
	"alter_group_configs": func(q *api.Request) bool { return !q.GetAlterGroupConfigs().GetValidateOnly() },
	"commit_offsets":      commitsAsOutsider,
	"remove_members":      always, // but see isOwnLeave
	"init_transactor":     takesOver,
	"reset_offsets":       always,
	"delete_offsets":      always,
	"delete_group":        always,
	"abort_transaction":   always,
	"pause_commits":       always,

	// Changes that nodes ask of each other. Those links have no trail, so only a client's request gets a line.
	"join":            always,
	"update_node":     always,
	"replica_changed": always,
	"end_recovery":    always,
	"resolve":         always,
	"append_at":       always,
	"alter_share":     always,
	"enlist":          always,
	"write_marker":    always,

	// The work of producers and consumers.
	"produce": never, "fetch": never, "await_records": never, "acquire": never, "acknowledge": never, "admit": never,
	"init_producer": never, "add_to_transaction": never, "end_transaction": never,
	"join_group": never, "beat": never, "leave_group": never, "consumer_beat": never,
	"classic_join": never, "classic_sync": never, "classic_beat": never,

	// Questions. A login has lines of its own.
	"metadata": never, "list_offsets": never, "fetch_offsets": never, "copy_segment": never, "authorize": never, "sasl": never,
	"describe_node": never, "describe_settings": never, "describe_producers": never, "describe_shares": never,
	"describe_group": never, "describe_group_configs": never, "list_groups": never,
	"describe_transaction": never, "list_transactions": never, "describe_acls": never, "describe_quotas": never,
}

func isAdministrative(q *api.Request) bool {
	switch q.Body.(type) {
	case nil, *api.Request_Produce, *api.Request_Fetch, *api.Request_AwaitRecords:
		return false // without the reflection of Kind, because these are nearly all requests
	}
	is, classified := kinds[q.Kind()]
	return !classified || is(q)
}

// The actions for which applications send the same requests as an operator's tools.
const (
	commitOffsets = "commit_offsets"
	removeMembers = "remove_members"
	fenceProducer = "fence_producer"
)

// actionOf returns the name of a request's change.
func actionOf(q *api.Request) string {
	if q.GetInitTransactor() != nil {
		return fenceProducer
	}
	return q.Kind()
}

// commitsAsOutsider reports whether a commit needs no membership. It may then be an offset reset; see commitRun.
func commitsAsOutsider(q *api.Request) bool {
	commit := q.GetCommitOffsets()
	switch {
	case commit.GetTransactor() != nil:
		return false
	case commit.GetKafka() != nil:
		// An empty group accepts a negative generation with any member id.
		return commit.Kafka.Id == "" || commit.Kafka.Generation < 0
	}
	return commit.GetMember() == 0
}

// takesOver reports whether a request fences whoever holds a transactional id. A holder that only asks for its
// next epoch names its producer id.
func takesOver(q *api.Request) bool {
	return q.GetInitTransactor().GetTransactor().GetProducerId() <= 0
}

// isOwnLeave tells a member that leaves its group from an operator who removes members. A member names only
// itself, by its id. The gateway has made that id of the member's instance name or client id, and a UUID.
func isOwnLeave(q *api.RemoveMembersRequest, clientID string) bool {
	if len(q.GetMembers()) != 1 {
		return false
	}
	member := q.Members[0]
	nameBytes := len(member.GetId()) - len("-00000000-0000-0000-0000-000000000000")
	if nameBytes < 0 {
		return false
	}
	sender := strings.ToValidUTF8(clientID[:min(len(clientID), consumergroup.MaxName)], "") // as the gateway cuts it
	return member.Instance != "" || member.Id[:nameBytes] == sender
}
