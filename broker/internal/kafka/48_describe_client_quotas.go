package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// describeClientQuotas answers a valid filter with an empty list, because a cluster has no quotas.
// Tools ask for them before they describe a user, and give up if they cannot.
func describeClientQuotas(x *exchange, q *kmsg.DescribeClientQuotasRequest, out *kmsg.DescribeClientQuotasResponse) {
	x.checkCluster(api.Acl_DESCRIBE_CONFIGS, func(denied *api.Error) {
		switch code, why := checkQuotaFilter(q.Components); {
		case denied != nil:
			out.ErrorCode, out.ErrorMessage = errorCode(denied), errorMessage(denied)
		case code != codeNone:
			out.ErrorCode, out.ErrorMessage = code, &why
		default:
			out.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
		}
	})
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
