package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// Requests 38 to 41 say that delegation tokens are disabled, as they are in Kafka by default. Tools on
// franz-go take a broker that does not know these requests for Kafka 1.0.

func createDelegationToken(_ *exchange, _ *kmsg.CreateDelegationTokenRequest, out *kmsg.CreateDelegationTokenResponse) {
	out.ErrorCode = codeDelegationTokenAuthDisabled
}

func renewDelegationToken(_ *exchange, _ *kmsg.RenewDelegationTokenRequest, out *kmsg.RenewDelegationTokenResponse) {
	out.ErrorCode = codeDelegationTokenAuthDisabled
}

func expireDelegationToken(_ *exchange, _ *kmsg.ExpireDelegationTokenRequest, out *kmsg.ExpireDelegationTokenResponse) {
	out.ErrorCode = codeDelegationTokenAuthDisabled
}

func describeDelegationToken(_ *exchange, _ *kmsg.DescribeDelegationTokenRequest, out *kmsg.DescribeDelegationTokenResponse) {
	out.ErrorCode = codeDelegationTokenAuthDisabled
}
