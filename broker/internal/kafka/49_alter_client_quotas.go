package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/quota"
	"github.com/reprise-mq/reprise/broker/meta"
)

// alterClientQuotas makes the valid changes of a request, as many at once as the node takes.
func alterClientQuotas(x *exchange, q *kmsg.AlterClientQuotasRequest, out *kmsg.AlterClientQuotasResponse) {
	x.checkCluster(api.Acl_ALTER_CONFIGS, func(refusal *api.Error) {
		if refusal == nil && len(q.Entries) > quota.MaxQuotas {
			refusal = badQuota("a cluster has at most %d quotas", quota.MaxQuotas)
		}
		refusal = cmp.Or(refusal, meta.CheckQuotaLevel(x.conn.cfg.Level()))
		out.Entries = make([]kmsg.AlterClientQuotasResponseEntry, len(q.Entries))
		var valid []quotaChange
		seen := make(map[quota.Entity]bool)
		for i, entry := range q.Entries {
			result := &out.Entries[i]
			for _, part := range entry.Entity {
				result.Entity = append(result.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
			}
			entity, e := quotaEntityOf(entry.Entity)
			change := entity.Message()
			if e = cmp.Or(refusal, e, setRates(change, entry.Ops), quota.Check(change)); e == nil && seen[entity] {
				e = badQuota("the request names %v more than once", entity)
			}
			if result.ErrorCode, result.ErrorMessage = errorCode(e), errorMessage(e); e == nil {
				seen[entity], valid = true, append(valid, quotaChange{change, result})
			}
		}
		if !q.ValidateOnly {
			for some := range slices.Chunk(valid, quota.MaxAtOnce) {
				x.alterSomeQuotas(some)
			}
		}
	})
}

type quotaChange struct {
	quota  *api.Quota
	result *kmsg.AlterClientQuotasResponseEntry
}

func (x *exchange) alterSomeQuotas(changes []quotaChange) {
	q := &api.AlterQuotasRequest{}
	for _, c := range changes {
		q.Quotas = append(q.Quotas, c.quota)
	}
	x.change(q, func(r *api.Response) {
		for _, c := range changes {
			c.result.ErrorCode, c.result.ErrorMessage = errorCode(r.GetError()), errorMessage(r.GetError())
		}
	})
}

func quotaEntityOf(parts []kmsg.AlterClientQuotasRequestEntryEntity) (e quota.Entity, err *api.Error) {
	for _, part := range parts {
		switch name := quotaName(&e, part.Type); {
		case name == nil:
			return e, badQuota("quotas go by user and client-id, not by %+.64q", part.Type)
		case name.IsSet():
			return e, badQuota("the entity has more than one %s", part.Type)
		case part.Name == nil:
			name.Default = true
		case *part.Name == "":
			return e, badQuota("the %s is empty; give a name, or use the default", part.Type)
		default:
			name.Text = *part.Name
		}
	}
	return e, nil
}

// unenforcedQuotas are Kafka's other quotas of users and client ids. They are never stored. One is ignored
// beside a byte rate, because tools set them together, and a refusal would leave the client without any limit.
var unenforcedQuotas = []string{"request_percentage", "controller_mutation_rate"}

func setRates(q *api.Quota, ops []kmsg.AlterClientQuotasRequestEntryOp) *api.Error {
	hasRate := slices.ContainsFunc(ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool {
		return !op.Remove && !slices.Contains(unenforcedQuotas, op.Key)
	})
	for _, op := range ops {
		i := slices.IndexFunc(quota.Directions[:], func(d quota.Direction) bool { return d.String() == op.Key })
		if (op.Remove || hasRate) && slices.Contains(unenforcedQuotas, op.Key) {
			continue
		}
		if i < 0 {
			return badQuota("the quota %+.64q would have no effect, because nodes enforce only %v and %v", op.Key, quota.Produce, quota.Fetch)
		}
		switch field, rate := quota.Directions[i].Field(q), wholeRate(op); {
		case *field != nil:
			return badQuota("%s is changed more than once", op.Key)
		case op.Remove:
			*field = new(int64(0))
		case rate == 0:
			return badQuota("%s is a whole number of bytes a second, above 0", op.Key)
		default:
			*field = &rate
		}
	}
	return nil
}

// wholeRate returns the value of a change, or 0 unless that is a positive int64. Java's largest long arrives
// rounded up.
func wholeRate(op kmsg.AlterClientQuotasRequestEntryOp) int64 {
	switch v := op.Value; { //detvet:allow floats the protocol has them
	case v == 1<<63:
		return 1<<63 - 1
	case v >= 1 && v < 1<<63 && v == float64(int64(v)): //detvet:allow floats conversions in this range are exact
		return int64(v)
	}
	return 0
}

func badQuota(format string, args ...any) *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, format, args...)
}
