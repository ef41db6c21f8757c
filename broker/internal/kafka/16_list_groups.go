package kafka

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// listGroups lists the groups that this node coordinates. A client asks every node. While a shard has
// no leader the request fails, because the sum of the lists would silently lack its groups.
func listGroups(x *exchange, q *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	allLed := func(leaders []*api.NodeInfo) bool { return len(leaders) > 0 && !slices.Contains(leaders, nil) }
	var groups []*api.GroupSummary
	x.shards(allLed, func(leaders []*api.NodeInfo) {
		if !allLed(leaders) {
			out.ErrorCode = codeCoordinatorNotAvailable
		}
		for shard := range int32(len(leaders)) {
			x.ask(&api.ListGroupsRequest{Shard: groupsRef, Partition: shard}, func(r *api.Response) {
				groups = append(groups, r.GetListGroups().GetGroups()...)
				if e := r.GetError(); e != nil && e.GetLeaderId() == 0 {
					out.ErrorCode = errorCodeOr(e, codeCoordinatorNotAvailable)
				}
			})
		}
	})
	x.then(func() {
		slices.SortStableFunc(groups, func(a, b *api.GroupSummary) int { return cmp.Compare(a.Group, b.Group) })
		wantsState, wantsType := groupFilter(q.StatesFilter), groupFilter(q.TypesFilter)
		for _, g := range groups {
			listed := kmsg.ListGroupsResponseGroup{Group: g.Group, ProtocolType: g.Mode.GetProtocolType(), GroupState: g.Mode.GetState(), GroupType: "consumer"}
			if g.Mode.GetClassic() {
				listed.GroupType = "classic"
			}
			if wantsState(listed.GroupState) && wantsType(listed.GroupType) {
				out.Groups = append(out.Groups, listed)
			}
		}
	})
}

// groupFilter returns a test for the words of a list, in any case. An empty list passes all words.
func groupFilter(words []string) func(string) bool {
	wanted := make(map[string]bool)
	for _, word := range words {
		wanted[strings.ToLower(strings.TrimSpace(word))] = true
	}
	return func(word string) bool { return len(words) == 0 || wanted[strings.ToLower(word)] }
}
