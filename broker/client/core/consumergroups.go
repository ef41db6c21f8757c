package core

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// maxGroupName bounds the names of groups and instances, in bytes.
const maxGroupName = 249

// JoinGroup creates a member of a group. If the request has the id of a member, it changes that
// member's subscription instead. The token identifies the join, so a retry creates no second
// member. The answer is in Response.
func (c *Client) JoinGroup(request *api.JoinGroupRequest, timeout env.Time, done func(Result)) {
	request.Shard = &api.TopicRef{Name: api.GroupsTopic}
	c.startAtCoordinator(request.Group, append(slices.Clone(request.Topics), request.Instance), &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// Heartbeat sends a heartbeat with the partitions that the member has given up. It can be retried,
// because giving up a partition twice changes nothing. If the membership has ended, the result is
// an error that says so. The answer is in Response.
func (c *Client) Heartbeat(request *api.BeatRequest, timeout env.Time, done func(Result)) {
	request.Shard = &api.TopicRef{Name: api.GroupsTopic}
	c.startAtCoordinator(request.Group, partitionNames(request.Given), &operation{
		request: api.NewRequest(request),
		effect:  readOnly, topicRef: request.Shard, done: done,
	}, timeout)
}

// Beat does what Heartbeat does.
//
// Deprecated: Use Heartbeat.
func (c *Client) Beat(request *api.BeatRequest, timeout env.Time, done func(Result)) {
	c.Heartbeat(request, timeout, done)
}

// LeaveGroup ends a membership. The member's partitions are free immediately.
func (c *Client) LeaveGroup(group string, member uint64, timeout env.Time, done func(Result)) {
	request := &api.LeaveGroupRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Member: member}
	c.startAtCoordinator(group, nil, &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// CommitOffsets commits all the offsets, or none. The caller must have only one commit of the same
// partitions in flight. Otherwise a retry of the earlier commit could undo the later one.
func (c *Client) CommitOffsets(request *api.CommitOffsetsRequest, timeout env.Time, done func(Result)) {
	request.Shard = &api.TopicRef{Name: api.GroupsTopic}
	c.startAtCoordinator(request.Group, offsetTexts(request.Offsets), &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// FetchOffsets asks for the committed offsets of a group in the given partitions. Without
// partitions, it asks for all offsets of the group. The answer is in Response.
func (c *Client) FetchOffsets(group string, partitions []*api.GroupPartition, timeout env.Time, done func(Result)) {
	request := &api.FetchOffsetsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Partitions: partitions}
	c.startAtCoordinator(group, partitionNames(partitions), &operation{
		request: api.NewRequest(request),
		effect:  readOnly, topicRef: request.Shard, done: done,
	}, timeout)
}

// ResetOffsets sets committed offsets of a group without members. The offset -1 deletes a committed
// offset.
func (c *Client) ResetOffsets(group string, offsets []*api.GroupOffset, timeout env.Time, done func(Result)) {
	request := &api.ResetOffsetsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Offsets: offsets}
	c.startAtCoordinator(group, offsetTexts(offsets), &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// ShareOffsets is FetchOffsets for a share group. The cluster must have api.ShareLevel.
func (c *Client) ShareOffsets(group string, partitions []*api.GroupPartition, timeout env.Time, done func(Result)) {
	request := &api.FetchOffsetsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Partitions: partitions, Share: true}
	c.startAtCoordinator(group, partitionNames(partitions), &operation{
		request: api.NewRequest(request),
		effect:  readOnly, topicRef: request.Shard, done: done,
	}, timeout)
}

// ResetShares is ResetOffsets for a share group. The cluster must have api.ShareLevel.
func (c *Client) ResetShares(group string, offsets []*api.GroupOffset, timeout env.Time, done func(Result)) {
	request := &api.ResetOffsetsRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Offsets: offsets, Share: true}
	c.startAtCoordinator(group, offsetTexts(offsets), &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// DeleteGroup deletes a group without members, and its offsets. A retry may delete a new group of
// the same name, if that has no members either.
func (c *Client) DeleteGroup(group string, timeout env.Time, done func(Result)) {
	request := &api.DeleteGroupRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group}
	c.startAtCoordinator(group, nil, &operation{
		request: api.NewRequest(request),
		effect:  repeatable, topicRef: request.Shard, done: done,
	}, timeout)
}

// DescribeGroup asks for a group's members and offsets. The answer is in Response.
func (c *Client) DescribeGroup(group string, timeout env.Time, done func(Result)) {
	request := &api.DescribeGroupRequest{Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group}
	c.startAtCoordinator(group, nil, &operation{
		request: api.NewRequest(request),
		effect:  readOnly, topicRef: request.Shard, done: done,
	}, timeout)
}

// ListGroups asks one coordinator after the other for its groups. So the list does not show all
// groups at the same moment. Response has the list, sorted by name.
func (c *Client) ListGroups(timeout env.Time, done func(Result)) {
	c.askShards(func(shard *api.TopicRef, number int32) *api.Request {
		return api.NewRequest(&api.ListGroupsRequest{Shard: shard, Partition: number})
	}, func(answers []*api.Response) *api.Response {
		var all []*api.GroupSummary
		for _, a := range answers {
			all = append(all, a.GetListGroups().Groups...)
		}
		slices.SortStableFunc(all, func(a, b *api.GroupSummary) int { return cmp.Compare(a.GetGroup(), b.GetGroup()) })
		return api.NewResponse(&api.ListGroupsResponse{Groups: all})
	}, timeout, done)
}

// askShards sends a request to each shard of api.GroupsTopic in turn, and merges the answers.
func (c *Client) askShards(request func(*api.TopicRef, int32) *api.Request, merge func([]*api.Response) *api.Response, timeout env.Time, done func(Result)) {
	if timeout <= 0 {
		timeout = c.config.OperationTimeout
	}
	l := &shardListing{client: c, deadline: c.clock.Now() + maxTime(timeout), request: request, merge: merge, done: done}
	l.listShard(0)
	c.latest = l
}

// shardListing is a call of askShards in progress.
type shardListing struct {
	client   *Client
	deadline env.Time
	attempts int
	// shards is the number of partitions (shards) of api.GroupsTopic, 0 until it is known.
	shards  int
	request func(shard *api.TopicRef, number int32) *api.Request
	merge   func([]*api.Response) *api.Response
	answers []*api.Response
	// current is the request to the shard whose turn it is.
	current *operation
	done    func(Result)
}

func (l *shardListing) listShard(shard api.Partition) {
	ref := &api.TopicRef{Name: api.GroupsTopic}
	l.current = shardRead(l.request(ref, int32(shard)), ref, shard, func(r Result) { l.addShard(shard, r) })
	l.client.start(l.current, max(1, l.deadline-l.client.clock.Now()))
}

func (l *shardListing) addShard(shard api.Partition, r Result) {
	l.attempts += r.Attempts
	r.Attempts = l.attempts
	if r.Err != nil {
		l.done(r)
		return
	}
	if t := l.client.cluster.topics[api.GroupsTopic]; t != nil {
		l.shards = max(l.shards, len(t.partitions))
	}
	if l.shards == 0 {
		// The number of shards is unknown, because another operation has just dropped the cached
		// metadata of GroupsTopic. Repeating the request looks the topic up again.
		l.listShard(shard)
		return
	}
	l.answers = append(l.answers, r.Response)
	if int(shard)+1 < l.shards {
		l.listShard(shard + 1)
		return
	}
	r.Response = l.merge(l.answers)
	l.done(r)
}

// startAtCoordinator starts an operation at the coordinator of a consumer group. texts lists the
// request's other strings, such as topic names, which must be valid UTF-8.
func (c *Client) startAtCoordinator(group string, texts []string, o *operation, timeout env.Time) {
	if err := checkGroupName(group, texts...); err != nil {
		c.refuse(o.done, err)
		return
	}
	o.target, o.consumerGroup = targetPartition, group
	c.start(o, timeout)
}

// checkGroupName checks the name of a group. It also checks that the other texts are UTF-8, because
// only such texts can be encoded.
func checkGroupName(group string, texts ...string) *api.Error {
	if group == "" || len(group) > maxGroupName || !utf8.ValidString(group) {
		return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot name a group: a name is UTF-8 of 1 to %d bytes", group, maxGroupName)
	}
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return api.Errorf(api.Code_INVALID_REQUEST, "%+q cannot stand in a request about group %q: it is not UTF-8", text, group)
		}
	}
	return nil
}

func partitionNames(list []*api.GroupPartition) []string {
	var names []string
	for _, p := range list {
		names = append(names, p.GetTopic())
	}
	return names
}

func offsetTexts(list []*api.GroupOffset) []string {
	var texts []string
	for _, o := range list {
		texts = append(texts, o.GetPartition().GetTopic(), o.GetMetadata())
	}
	return texts
}
