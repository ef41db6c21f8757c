package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

func TestLongestTransactionIsASetting(t *testing.T) {
	h := newIDHolder(t, 3_600_000)
	allow := func(value string) {
		h.expect(api.Code_OK, api.NewRequest(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: "transaction.max.timeout.ms", Value: value}}}))
	}
	allow("7200000")
	h.expect(api.Code_OK, takingID("y", 7_200_000))
	allow("1000")
	h.Run(env.Second)
	h.expect(api.Code_INVALID_TRANSACTION_TIMEOUT, takingID("y", 1001))
	h.expect(api.Code_OK, h.writing("t")) // a running producer keeps its timeout
	h.Run(5 * env.Second)
	h.expect(api.Code_OK, h.ending(true))
}
