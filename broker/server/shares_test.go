package server

import (
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
)

func TestSharesAreSummedForTheGroupsWithMostLag(t *testing.T) {
	var shares []broker.ShareView
	for n := range maxGroups + 1 {
		share := broker.ShareView{Info: &api.ShareInfo{Group: strconv.Itoa(n), Lag: int64(n), InFlight: 1}}
		shares = append(shares, share, share)
	}
	got := map[*prometheus.Desc]map[string]float64{shareLagDesc: {}, shareFlightDesc: {}}
	collectShares(func(d *prometheus.Desc, value float64, labels ...string) { got[d][labels[0]] = value }, shares)
	if lag, flight := got[shareLagDesc], got[shareFlightDesc]; len(lag) != maxGroups || lag["7"] != 14 || flight["7"] != 2 || flight["0"] != 0 {
		t.Errorf("the lag is %v, and in flight are %v", lag, flight)
	}
}
