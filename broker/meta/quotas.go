package meta

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// Quotas returns the quotas of clients. Callers may keep the result.
func (s *State) Quotas() quota.Table { return s.quotas }

// CheckQuotaLevel returns an error if a cluster of the given level cannot have quotas.
func CheckQuotaLevel(level api.Level) *api.Error {
	if level < api.SettingsLevel {
		return belowLevel(api.Code_INVALID_REQUEST, "a quota", api.SettingsLevel, level)
	}
	return nil
}

func (s *State) alterQuotas(r *api.AlterQuotasRequest) *api.Response {
	changed := s.quotas.With(r.Quotas)
	if len(changed) > quota.MaxQuotas {
		return refuse(api.Code_INVALID_REQUEST, "the cluster has %d quotas of at most %d; delete some, or use a default", len(s.quotas), quota.MaxQuotas)
	}
	s.quotas = changed
	return api.NewResponse(&api.AlterQuotasResponse{})
}

func appendQuotas(b []byte, list []*api.Quota) []byte {
	b = codec.AppendUvarint(b, uint64(len(list)))
	for _, q := range list {
		b = codec.AppendBool(codec.AppendBytes(b, q.User), q.DefaultUser)
		b = codec.AppendBool(codec.AppendBytes(b, q.ClientId), q.DefaultClientId)
		b = appendRate(appendRate(b, q.ProducerByteRate), q.ConsumerByteRate)
	}
	return b
}

func appendRate(b []byte, rate *int64) []byte {
	if rate == nil {
		return append(b, 0)
	}
	return codec.AppendUvarint(b, uint64(*rate)+1)
}

func (r fields) quotas() (list []*api.Quota) {
	const leastBytes = 6
	for range r.Count(leastBytes) {
		list = append(list, &api.Quota{
			User: r.String(), DefaultUser: r.Bool(), ClientId: r.String(), DefaultClientId: r.Bool(),
			ProducerByteRate: r.rate(), ConsumerByteRate: r.rate(),
		})
	}
	return list
}

func (r fields) rate() *int64 {
	if n := r.Uvarint(); n > 0 {
		return new(int64(n - 1))
	}
	return nil
}

func (s *State) saveQuotas(b []byte) []byte {
	if s.level < api.SettingsLevel {
		return b
	}
	return appendQuotas(b, s.quotas.Messages())
}

// readQuotas reads the quotas of a saved state. They must be as saveQuotas writes them.
func (r *loader) readQuotas() {
	if r.state.level < api.SettingsLevel {
		return
	}
	list := fields{r.Reader}.quotas()
	r.need(len(list) <= quota.MaxQuotas && !slices.ContainsFunc(list, func(q *api.Quota) bool { return quota.Check(q) != nil }))
	if !r.bad {
		r.state.quotas = quota.Table{}.With(list)
		r.need(slices.EqualFunc(list, r.state.quotas.Messages(), func(a, b *api.Quota) bool { return proto.Equal(a, b) }))
	}
}
