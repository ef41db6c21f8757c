package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

// If a node stops because of one replica, the failure is about that replica's group.
func TestAboutError(t *testing.T) {
	for text, want := range map[string][]api.GroupID{
		"group 4: snapshot at 7: damaged":   {4},
		"read groups/12/1-1/1.seg: damaged": {12},
		"the journal is damaged":            nil,
	} {
		if got := aboutError(errors.New(text)).Groups; !slices.Equal(got, want) {
			t.Errorf("%q is about %v, want %v", text, got, want)
		}
	}
}
