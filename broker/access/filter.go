package access

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
)

// Filter returns the answer r without the topics, configs, groups and transactional ids that the client
// may not see, and without the operations that it may not perform. It does not change r. Kafka's gateway
// builds its answers from filtered ones, so it cannot show more.
func Filter(r *api.Response, may func(Need) bool) *api.Response {
	body := viewer(may).filter(r)
	if body == nil {
		return r
	}
	r = shallowCopy(r)
	r.Body = api.NewResponse(body).Body
	return r
}

// viewer reports whether the client that gets an answer has a permission.
type viewer func(Need) bool

// filter returns a filtered copy of the answer's body, or nil if it has nothing to hide.
func (may viewer) filter(r *api.Response) api.ResponseBody {
	switch {
	case r.GetMetadata() != nil:
		m := shallowCopy(r.GetMetadata())
		seesAll := may(cluster(api.Acl_ALTER))
		m.Topics = without(m.Topics, func(t *api.TopicInfo) bool { return !seesAll && !canSeeTopic(t.Name, may) })
		for i, t := range m.Topics {
			m.Topics[i] = may.filterConfigs(t)
		}
		if len(m.Settings) > 0 && !may(cluster(api.Acl_DESCRIBE_CONFIGS)) {
			m.Settings = without(m.Settings, may.hidesSetting)
		}
		return m
	case r.GetListGroups() != nil && !may(cluster(api.Acl_DESCRIBE)):
		m := shallowCopy(r.GetListGroups())
		m.Groups = without(m.Groups, func(g *api.GroupSummary) bool { return !may(group(api.Acl_DESCRIBE, g.Group)) })
		return m
	case r.GetDescribeGroupConfigs() != nil:
		m := shallowCopy(r.GetDescribeGroupConfigs())
		m.Groups = without(m.Groups, func(g *api.GroupConfigs) bool { return !may(group(api.Acl_DESCRIBE_CONFIGS, g.Group)) })
		return m
	case r.GetAuthorize() != nil:
		m := proto.CloneOf(r.GetAuthorize())
		for _, a := range m.Resources {
			a.Operations = slices.DeleteFunc(a.Operations, func(o api.Acl_Operation) bool {
				return !may(Need{Operation: o, Resource: a.Resource, Name: a.Name})
			})
		}
		return m
	case r.GetFetchOffsets() != nil:
		m := shallowCopy(r.GetFetchOffsets())
		m.Offsets, m.Staged = without(m.Offsets, may.hidesOffset), without(m.Staged, may.hidesPartition)
		return m
	case r.GetDescribeGroup() != nil:
		m := shallowCopy(r.GetDescribeGroup())
		m.Offsets, m.Members = without(m.Offsets, may.hidesOffset), slices.Clone(m.Members)
		for i, member := range m.Members {
			m.Members[i] = may.filterMember(member)
		}
		return m
	case r.GetListTransactions() != nil:
		m := shallowCopy(r.GetListTransactions())
		m.Transactions = without(m.Transactions, func(t *api.TransactionInfo) bool {
			return !may(transactionalID(api.Acl_DESCRIBE, t.GetTransactionalId()))
		})
		for i, t := range m.Transactions {
			m.Transactions[i] = may.filterTransaction(t)
		}
		return m
	case r.GetDescribeTransaction().GetTransaction() != nil:
		m := shallowCopy(r.GetDescribeTransaction())
		m.Transaction = may.filterTransaction(m.Transaction)
		return m
	}
	return nil
}

func (may viewer) hidesTopic(name string) bool { return !may(topic(api.Acl_DESCRIBE, name)) }

func (may viewer) hidesPartition(p *api.GroupPartition) bool { return may.hidesTopic(p.GetTopic()) }

func (may viewer) hidesOffset(o *api.GroupOffset) bool { return may.hidesPartition(o.GetPartition()) }

// neededBy has the configs that a client sees without DESCRIBE_CONFIGS, and the operations that cannot
// do without them.
var neededBy = map[string][]api.Acl_Operation{
	// A producer sizes its batches.
	"max.message.bytes": {api.Acl_WRITE},
	// A client's history notes compaction. The gateway checks DeleteRecords, and appends to the list.
	"cleanup.policy": {api.Acl_READ, api.Acl_WRITE, api.Acl_DELETE, api.Acl_ALTER_CONFIGS},
	// Kafka's AlterConfigs unsets it only if it is set.
	"replication.factor": {api.Acl_ALTER_CONFIGS},
	// The gateway appends to these lists.
	"leader.replication.throttled.replicas":   {api.Acl_ALTER_CONFIGS},
	"follower.replication.throttled.replicas": {api.Acl_ALTER_CONFIGS},
}

// hidesSetting reports whether a client without DESCRIBE_CONFIGS on the cluster can do without a setting.
func (may viewer) hidesSetting(s *api.Setting) bool {
	switch s.GetName() {
	case "auto.create.topics.enable", "num.partitions", "default.replication.factor": // for creating topics
		return false
	case "log.cleanup.policy": // the gateway appends to the list
		return !may(cluster(api.Acl_ALTER_CONFIGS))
	}
	return true
}

// filterConfigs sets SegmentBytes to 0 if it hides configs. No topic has that size.
func (may viewer) filterConfigs(t *api.TopicInfo) *api.TopicInfo {
	allows := func(o api.Acl_Operation) bool { return may(topic(o, t.Name)) }
	if allows(api.Acl_DESCRIBE_CONFIGS) {
		return t
	}
	out := shallowCopy(t)
	out.SegmentBytes = 0
	out.Configs = without(t.Configs, func(c *api.TopicConfig) bool { return !slices.ContainsFunc(neededBy[c.GetName()], allows) })
	return out
}

// filterMember ends Target with an empty entry if it hides a part of the assignment, because Kafka's
// ConsumerGroupDescribe must then fail. A deleted topic has no name, and does not count.
func (may viewer) filterMember(m *api.GroupMember) *api.GroupMember {
	out := shallowCopy(m)
	out.Topics, out.Target = without(m.Topics, may.hidesTopic), without(m.Target, may.hidesPartition)
	out.Keeps, out.Gives = without(m.Keeps, may.hidesPartition), without(m.Gives, may.hidesPartition)
	denied := func(p *api.GroupPartition) bool { return p.GetTopic() != "" && may.hidesPartition(p) }
	if slices.ContainsFunc(slices.Concat(m.Keeps, m.Gives, m.Target), denied) {
		out.Target = append(out.Target, &api.GroupPartition{})
	}
	if m.Kafka != nil {
		out.Kafka = shallowCopy(m.Kafka)
		out.Kafka.Topics = without(m.Kafka.Topics, may.hidesTopic)
	}
	return out
}

// HasHiddenPartitions reports whether Filter has removed a part of a member's assignment.
func HasHiddenPartitions(m *api.GroupMember) bool {
	return slices.ContainsFunc(m.GetTarget(), func(p *api.GroupPartition) bool { return p.GetTopicId() == 0 })
}

func (may viewer) filterTransaction(t *api.TransactionInfo) *api.TransactionInfo {
	out := shallowCopy(t)
	out.Partitions = without(t.Partitions, may.hidesPartition)
	return out
}

// shallowCopy copies all fields of a message, but shares its lists and nested messages. A deep copy
// would be expensive for metadata with thousands of partitions.
func shallowCopy[M proto.Message](m M) M {
	from := m.ProtoReflect()
	to, fields := from.New(), from.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); from.Has(f) {
			to.Set(f, from.Get(f))
		}
	}
	return to.Interface().(M)
}

// without returns a copy of a list without the elements for which drop returns true.
func without[T any](list []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), drop)
}
