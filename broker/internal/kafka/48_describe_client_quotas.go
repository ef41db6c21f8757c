package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/quota"
)

// describeClientQuotas lists the quotas that match a filter.
func describeClientQuotas(x *exchange, q *kmsg.DescribeClientQuotasRequest, out *kmsg.DescribeClientQuotasResponse) {
	x.retry(&api.DescribeQuotasRequest{}, func(r *api.Response) {
		switch code, why := checkQuotaFilter(q.Components); {
		case r.Error != nil:
			out.ErrorCode, out.ErrorMessage = errorCode(r.Error), errorMessage(r.Error)
		case code != codeNone:
			out.ErrorCode, out.ErrorMessage = code, &why
		default:
			out.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
			for _, one := range r.GetDescribeQuotas().GetQuotas() {
				if matchesQuota(q, quota.EntityOf(one)) {
					out.Entries = append(out.Entries, shownQuota(one))
				}
			}
		}
	})
}

// quotaName returns the part of an entity that has the given type, or nil.
func quotaName(e *quota.Entity, kind string) *quota.Name {
	switch kind {
	case "user":
		return &e.User
	case "client-id":
		return &e.ClientID
	}
	return nil
}

// matchesQuota reports whether an entity has the parts of a filter, and no other if that is strict.
func matchesQuota(q *kmsg.DescribeClientQuotasRequest, e quota.Entity) bool {
	for _, c := range q.Components {
		name := quotaName(&e, c.EntityType)
		switch {
		case name == nil, !name.IsSet(),
			c.MatchType == kmsg.QuotasMatchTypeExact && *name != quota.Name{Text: *c.Match},
			c.MatchType == kmsg.QuotasMatchTypeDefault && !name.Default:
			return false
		}
		*name = quota.Name{}
	}
	return !q.Strict || e == quota.Entity{}
}

func shownQuota(q *api.Quota) (out kmsg.DescribeClientQuotasResponseEntry) {
	e := quota.EntityOf(q)
	for _, kind := range []string{"client-id", "user"} {
		if name := quotaName(&e, kind); name.Default {
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: kind})
		} else if name.IsSet() {
			out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: kind, Name: &name.Text})
		}
	}
	for _, d := range quota.Directions {
		if rate := *d.Field(q); rate != nil {
			//detvet:allow floats the protocol has them, and a conversion rounds alike everywhere
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: d.String(), Value: float64(*rate)})
		}
	}
	return out
}

func checkQuotaFilter(filter []kmsg.DescribeClientQuotasRequestComponent) (code int16, why string) {
	seen := make(map[string]bool)
	for _, c := range filter {
		switch kind := c.EntityType; {
		case kind == "", seen[kind], kind == "ip" && len(filter) > 1:
			return codeInvalidRequest, "a filter names user and client-id at most once each, or ip alone"
		case kind != "user" && kind != "client-id" && kind != "ip":
			return codeUnsupportedVersion, fmt.Sprintf("there is no entity type %+.64q; use user, client-id or ip", kind)
		case c.MatchType < 0, c.MatchType > kmsg.QuotasMatchTypeAny, (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return codeInvalidRequest, "match type 0 needs a name, and types 1 and 2 take none"
		}
		seen[c.EntityType] = true
	}
	return codeNone, ""
}
