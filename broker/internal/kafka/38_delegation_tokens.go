package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// Requests 38 to 41 say that delegation tokens are disabled, as they are in Kafka by default. Tools on
// franz-go take a broker that does not know these requests for Kafka 1.0.

func createDelegationToken(x *exchange, _ *kmsg.CreateDelegationTokenRequest, out *kmsg.CreateDelegationTokenResponse) {
	out.ErrorCode, out.IssueTimestamp, out.ExpiryTimestamp, out.MaxTimestamp = x.delegationCode(), -1, -1, -1
}

func renewDelegationToken(x *exchange, _ *kmsg.RenewDelegationTokenRequest, out *kmsg.RenewDelegationTokenResponse) {
	out.ErrorCode, out.ExpiryTimestamp = x.delegationCode(), -1
}

func expireDelegationToken(x *exchange, _ *kmsg.ExpireDelegationTokenRequest, out *kmsg.ExpireDelegationTokenResponse) {
	out.ErrorCode, out.ExpiryTimestamp = x.delegationCode(), -1
}

func describeDelegationToken(x *exchange, _ *kmsg.DescribeDelegationTokenRequest, out *kmsg.DescribeDelegationTokenResponse) {
	out.ErrorCode = x.delegationCode()
}

func (x *exchange) delegationCode() int16 {
	if !x.conn.cfg.EnforcesACLs {
		return codeDelegationTokenRequestNotAllowed
	}
	return codeDelegationTokenAuthDisabled
}
