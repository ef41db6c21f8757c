package meta

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
)

// raise is the command that raises the cluster level, the format version of the cluster's logs.
type raise struct {
	level api.Level
	// last is the highest node id when the leader checked that all nodes support the new cluster
	// level. If a node has joined since, the command is refused, because that node was not checked.
	last api.NodeID
}

// Level returns the cluster level: the newest command format that the meta log may contain. All
// other raft groups follow this level.
func (s *State) Level() api.Level { return s.level }

// EncodeRaise encodes the command that raises the cluster level. Call it only when every node has
// told the leader that it supports the new level.
func (s *State) EncodeRaise(tag Tag, now api.Milliseconds, level api.Level) []byte {
	b := command.Append(nil, command.Head{Kind: kindRaise, Tag: tag, Now: now})
	return appendNumbers(b, uint64(level), uint64(s.lastNode))
}

func (s *State) raise(r raise) *api.Response {
	if r.last != s.lastNode || r.level <= s.level || s.cluster == "" {
		return refuse(api.Code_NOT_READY, "the cluster has changed since its nodes were asked for their levels")
	}
	s.level = r.level
	return &api.Response{}
}

// checkLevel refuses a request that needs a higher cluster level. Nodes of older releases would
// refuse it when applying the command, so their state would diverge from that of newer nodes.
func checkLevel(level api.Level, q *api.Request) *api.Error {
	assigns := q.GetReassign() != nil || len(q.GetCreateTopic().GetAssignments())+len(q.GetAddPartitions().GetAssignments()) > 0
	if assigns && level < api.KafkaLevel {
		return belowLevel(api.Code_INVALID_REQUEST, "an assignment of replicas", api.KafkaLevel, level)
	}
	switch q.GetBody().(type) {
	case *api.Request_AlterSettings:
		if level < api.SettingsLevel {
			return belowLevel(api.Code_INVALID_REQUEST, "a change of settings", api.SettingsLevel, level)
		}
		return checkSettingLevels(level, q.GetAlterSettings())
	case *api.Request_AlterGroupConfigs:
		if level < api.ShareLevel {
			return belowLevel(api.Code_INVALID_REQUEST, "a config of a group", api.ShareLevel, level)
		}
		return checkDeadLetterLevel(level, q.GetAlterGroupConfigs())
	case *api.Request_DemoteNode:
		if level < api.FlowLevel {
			return belowLevel(api.Code_INVALID_REQUEST, "a demotion", api.FlowLevel, level)
		}
	case *api.Request_AlterQuotas:
		return CheckQuotaLevel(level)
	case *api.Request_DrainNode, *api.Request_RecoverPartition, *api.Request_EndRecovery:
		if level < api.IntegrityLevel {
			return belowLevel(api.Code_INVALID_REQUEST, "the request", api.IntegrityLevel, level)
		}
	}
	return checkConfigLevels(level, q)
}

func belowLevel(code api.Code, what string, needed, level api.Level) *api.Error {
	return api.Errorf(code, "%s needs cluster level %d, and nodes of an older release keep the cluster at %d; upgrade them (see cluster status)", what, needed, level)
}
