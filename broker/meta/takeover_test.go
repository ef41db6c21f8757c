package meta

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestEncodingsOfDrainAndRecovery(t *testing.T) {
	plan := &api.RecoveryPlan{Node: 4, Replica: 5, Term: 6, Revision: 7}
	for want, body := range map[string]api.RequestBody{
		"180 0301":             &api.DrainNodeRequest{Node: 3, Undo: true},
		"181 0174020304050607": &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: "t", Id: 2}, Partition: 3, Plan: plan},
		"182 0809":             &api.EndRecoveryRequest{Group: 8, Term: 9},
	} {
		kind, fields := appendFields(nil, api.IntegrityLevel, api.NewRequest(body))
		if got := fmt.Sprintf("%d %x", kind, fields); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if _, err := Encode(api.IntegrityLevel-1, Tag{}, 0, api.NewRequest(body)); err == nil {
			t.Errorf("command %d is accepted below its level", kind)
		}
	}
	saved := Recovery{count: 2, Survivor: 3, Term: 4, fence: 5, Pending: true}.append(nil)
	if got := fmt.Sprintf("%x", saved); got != "0203040501" {
		t.Errorf("a recovery is saved as %s", got)
	}
}
