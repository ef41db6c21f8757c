package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/replica"
)

func TestDeletionOfNeededFilesBreaksAnInvariant(t *testing.T) {
	open := &group{id: 7, replica: new(replica.Replica)}
	k := &replicaManager{
		self:  &self{journal: new(journal.Journal)},
		local: &localGroups{groups: map[api.GroupID]*group{open.id: open}},
	}
	for _, c := range []struct {
		want   string
		remove func()
	}{
		{"is open", func() { k.removeGroupFolder(open.id, GroupFolder(open.id), nil) }},
		{"of the meta group", func() { k.removeReplica(meta.Release{Group: api.MetaGroup}) }},
	} {
		t.Run(c.want, func(t *testing.T) {
			defer func() {
				got := fmt.Sprint(recover())
				if !strings.HasPrefix(got, invariant.Prefix) || !strings.Contains(got, c.want) {
					t.Errorf("the panic is %q, want a broken invariant with %q", got, c.want)
				}
			}()
			c.remove()
		})
	}
}
