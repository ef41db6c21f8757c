package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// drawChange returns a request that is valid in a state, and applies it to that state.
func (a *Admin) drawChange(s *adminState) kmsg.Request {
	switch a.random.Below(8) {
	case 0:
		return a.changeUser(s)
	case 1:
		return a.changeACL(s)
	case 2:
		return a.changeTopic(new(*s), true)
	case 7:
		if a.ownsSettings() {
			return a.changeSettings(&s.settings)
		}
	}
	return a.changeTopic(s, false)
}

func (a *Admin) changeTopic(s *adminState, validateOnly bool) kmsg.Request {
	retention := fmt.Sprint(a.random.Between(1e9, 2e9))
	switch draw := a.random.Below(8); {
	case s.partitions == 0:
		s.partitions, s.configs = s.settings.defaultPartitions(), adminConfigs{retention: retention, deletes: true}
		return &kmsg.CreateTopicsRequest{TimeoutMillis: 100, ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: a.name, NumPartitions: -1, ReplicationFactor: a.drawFactor(),
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: testbed.RetentionTime, Value: &retention}},
		}}}
	case draw == 0 && !validateOnly:
		s.partitions, s.configs = 0, adminConfigs{}
		return &kmsg.DeleteTopicsRequest{TopicNames: []string{a.name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &a.name}}}
	case draw == 1 && s.partitions == 1:
		s.partitions++
		return &kmsg.CreatePartitionsRequest{ValidateOnly: validateOnly, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: a.name, Count: s.partitions}}}
	case draw == 2:
		s.configs = adminConfigs{retention: retention, deletes: true}
		return &kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: a.name,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: testbed.RetentionTime, Value: &retention}},
		}}}
	}
	return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: a.name, Configs: a.editConfigs(&s.configs, retention),
	}}}
}

// editConfigs sets or deletes the retention, and appends a word to the policy or subtracts it.
func (a *Admin) editConfigs(c *adminConfigs, retention string) []kmsg.IncrementalAlterConfigsRequestResourceConfig {
	edits := []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: testbed.RetentionTime, Value: &retention},
		{Name: cleanupPolicy, Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("compact")},
	}
	if c.retention = retention; a.random.Chance(1, 3) {
		edits[0].Op, c.retention = kmsg.IncrementalAlterConfigOpDelete, defaultConfigs.retention
	}
	if a.Run.Plan.ChangesSetting(plan.DefaultPolicy) {
		return edits[:1] // the list to be edited may change at any time
	}
	has := &c.compacts
	if a.random.Chance(1, 2) {
		edits[1].Value, has = new("delete"), &c.deletes
	}
	if *has = !*has; !*has {
		edits[1].Op = kmsg.IncrementalAlterConfigOpSubtract
	}
	return edits
}

func (a *Admin) changeUser(s *adminState) kmsg.Request {
	const sha256 = 1
	if s.iterations > 0 && a.random.Chance(1, 2) {
		s.iterations = 0
		return &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: a.name, Mechanism: sha256}}}
	}
	s.iterations = int32(a.random.Between(4096, 8192))
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: a.name, Mechanism: sha256, Iterations: s.iterations, Salt: make([]byte, 16), SaltedPassword: make([]byte, 32),
	}}}
}

func (a *Admin) changeACL(s *adminState) kmsg.Request {
	if s.acl = !s.acl; !s.acl {
		return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourceName: &a.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}
	}
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: a.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + a.name, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
}

// adminRead is a request that changes nothing, and the lasting errors that it may get.
type adminRead struct {
	request kmsg.Request
	fair    []code
}

func (a *Admin) reads() []adminRead {
	topic := a.Run.Plan.Workload.Topic
	list := []adminRead{
		{&kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: a.name}}}, []code{unknownTopicOrPartition}},
		{&kmsg.DescribeUserSCRAMCredentialsRequest{}, nil},
		{&kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &a.name,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}, nil},
		{&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}}, nil},
		{&kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true, EndpointType: 1}, nil},
		{&kmsg.DescribeLogDirsRequest{}, nil},
		{&kmsg.ListPartitionReassignmentsRequest{}, nil},
		{&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}}, leaderErrors},
		{&kmsg.ElectLeadersRequest{TimeoutMillis: 20}, []code{preferredNotAvailable, electionNotNeeded}},
	}
	if a.Run.Partition(a.Run.Plan.Coordinator()) == nil {
		return list // the other requests would create shards, which only cost time
	}
	groups, ofShards := []string{plan.GroupName, plan.KafkaGroupName}, append([]code{groupIDNotFound, transactionalIDNotFound}, coordinatorErrors...)
	list = append(list, adminRead{&kmsg.ListGroupsRequest{}, coordinatorErrors},
		adminRead{&kmsg.DescribeGroupsRequest{Groups: groups}, ofShards}, adminRead{&kmsg.ConsumerGroupDescribeRequest{Groups: groups}, ofShards})
	if a.Run.Plan.Config.Older {
		return list
	}
	return append(list, adminRead{kmsg.NewPtrListTransactionsRequest(), coordinatorErrors},
		adminRead{&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{plan.TransactionalID(0, 0)}}, ofShards})
}

func (a *Admin) read(c *conn, done func()) {
	const judged = 3 // the first reads show what the client changes
	list := a.reads()
	if a.random.Chance(1, 2) {
		list = list[:judged]
	}
	one := pick(a.random, list)
	ask(c, one.request, func(r kmsg.Response) {
		if a.succeeded(one.request, r, one.fair...) {
			a.judgeRead(c, r)
		}
		done()
	})
}

// judgeRead compares an answer with what was acknowledged. Configs may be old, as in Kafka.
func (a *Admin) judgeRead(c *conn, r kmsg.Response) {
	possible := []adminState{a.now()}
	if _, mayBeOld := r.(*kmsg.DescribeConfigsResponse); mayBeOld {
		possible = slices.Clone(a.states)
	}
	if a.doubt != nil {
		possible = append(possible, *a.doubt)
	}
	if !slices.ContainsFunc(possible, func(s adminState) bool { return a.shown(c, r, s) == s }) {
		c.reject("answers %s with %+v, but %+v is acknowledged", kmsg.NameForKey(r.Key()), a.shown(c, r, a.now()), a.now())
	}
}

// shown replaces the part of a state that an answer shows.
func (a *Admin) shown(c *conn, r kmsg.Response, s adminState) adminState {
	switch r := r.(type) {
	case *kmsg.DescribeConfigsResponse:
		return s.withConfigs(only(c, r.Resources))
	case *kmsg.DescribeUserSCRAMCredentialsResponse:
		s.iterations = 0
		for _, user := range r.Results {
			if user.User == a.name {
				s.iterations = only(c, user.CredentialInfos).Iterations
			}
		}
	case *kmsg.DescribeACLsResponse:
		if s.acl = len(r.Resources) > 0; s.acl {
			got := only(c, only(c, r.Resources).ACLs)
			s.acl = got.Principal == "User:"+a.name && got.Host == "*" && got.Operation == kmsg.ACLOperationRead && got.PermissionType == kmsg.ACLPermissionTypeAllow
		}
	}
	return s
}
