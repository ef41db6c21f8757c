package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// listGroups lists the groups that this node coordinates.
func listGroups(x *exchange, q *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	var groups []*api.GroupSummary
	request := func(shard int32) api.RequestBody { return &api.ListGroupsRequest{Shard: groupsRef, Partition: shard} }
	x.listShards(request, &out.ErrorCode, func(r *api.Response) { groups = append(groups, r.GetListGroups().GetGroups()...) })
	x.then(func() {
		slices.SortStableFunc(groups, func(a, b *api.GroupSummary) int { return cmp.Compare(a.Group, b.Group) })
		wantsState, wantsType := groupFilter(q.StatesFilter), groupFilter(q.TypesFilter)
		for _, g := range groups {
			listed := kmsg.ListGroupsResponseGroup{Group: g.Group, ProtocolType: g.Mode.GetProtocolType(), GroupState: g.Mode.GetState(), GroupType: groupType(g.Mode)}
			if wantsState(listed.GroupState) && wantsType(listed.GroupType) {
				out.Groups = append(out.Groups, listed)
			}
		}
	})
}

func groupType(mode *api.GroupMode) string {
	switch {
	case mode.GetClassic():
		return "classic"
	case mode.GetShare():
		return "share"
	}
	return "consumer"
}

// groupFilter returns a test for the words of a list, in any case. An empty list passes all words.
func groupFilter(words []string) func(string) bool {
	wanted := make(map[string]bool)
	for _, word := range words {
		wanted[strings.ToLower(strings.TrimSpace(word))] = true
	}
	return func(word string) bool { return len(words) == 0 || wanted[strings.ToLower(word)] }
}
