package server

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker"
)

var (
	shareLagDesc     = prometheus.NewDesc("reprise_share_lag_records", "Records that the share group has yet to finish, in the partitions that this node leads. Take the sum over the nodes.", perGroup, nil)
	shareFlightDesc  = prometheus.NewDesc("reprise_share_in_flight_records", "The part of the share group's lag that has been delivered.", perGroup, nil)
	shareRecordsDesc = prometheus.NewDesc("reprise_share_records_total", "Records of all share groups, by what this node has done with them as a leader.", []string{"action"}, nil)

	blockedLettersDesc = prometheus.NewDesc("reprise_share_blocked_dead_letters",
		"Dead letters that wait because a write has failed, in the partitions that this node leads.", nil, nil)
)

// collectShares sums the shares by group. Those with the most lag get the maxGroups places.
func collectShares(gauge gaugeFunc, shares []broker.ShareView) {
	lag, inFlight := map[string]float64{}, map[string]float64{}
	for _, s := range shares {
		lag[s.Info.GetGroup()] += float64(s.Info.GetLag())
		inFlight[s.Info.GetGroup()] += float64(s.Info.GetInFlight())
	}
	groups := slices.SortedFunc(maps.Keys(lag), func(a, b string) int { return cmp.Or(cmp.Compare(lag[b], lag[a]), cmp.Compare(a, b)) })
	for _, group := range groups[:min(len(groups), maxGroups)] {
		gauge(shareLagDesc, lag[group], group)
		gauge(shareFlightDesc, inFlight[group], group)
	}
}
