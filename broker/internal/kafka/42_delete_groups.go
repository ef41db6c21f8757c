package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// deleteGroups deletes groups that have no members, with their offsets.
func deleteGroups(x *exchange, q *kmsg.DeleteGroupsRequest, out *kmsg.DeleteGroupsResponse) {
	for i, name := range distinct(q.Groups) {
		out.Groups = append(out.Groups, kmsg.DeleteGroupsResponseGroup{Group: name})
		x.askGroup(&api.DeleteGroupRequest{Shard: groupsRef, Group: name}, func(_ *api.Response, code int16) { out.Groups[i].ErrorCode = code })
	}
}
