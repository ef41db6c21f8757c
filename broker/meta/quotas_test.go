package meta

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
)

func TestQuotasWaitForTheLevelAndAreSaved(t *testing.T) {
	const below = api.SettingsLevel - 1
	q := api.NewRequest(&api.AlterQuotasRequest{Quotas: []*api.Quota{
		{DefaultUser: true, ClientId: "c", ConsumerByteRate: new(int64(1<<63 - 1))}, {User: "u", ProducerByteRate: new(int64(1))},
		{User: "none", ProducerByteRate: new(int64(0))},
	}})
	s, entry := founded(t), encodeAt(t, api.SettingsLevel, 0, q)
	s.Apply(s.EncodeRaise(Tag{}, 0, below))
	if _, err := Encode(below, Tag{}, 0, q); err == nil || !s.Apply(entry).Above {
		t.Errorf("quotas are accepted at level %d", below)
	}
	s.Apply(s.EncodeRaise(Tag{}, 0, api.SettingsLevel))
	r := s.Apply(entry).Response
	if saved := restarted(t, s).Quotas(); len(saved) != 2 || !slices.Equal(saved, s.Quotas()) {
		t.Errorf("%v, and the quotas are %v", r, saved)
	}
}
