package effects

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
)

// setRates puts quotas, or changes of them, into the catalog.
func (c *catalog) setRates(list []*api.Quota) {
	for _, q := range list {
		for i, rate := range []*int64{q.ProducerByteRate, q.ConsumerByteRate} {
			name := fmt.Sprintf("rate %d of user %q (default %t), client id %q (default %t)", i, q.User, q.DefaultUser, q.ClientId, q.DefaultClientId)
			switch {
			case rate == nil:
			case *rate == 0:
				delete(c.rates, name)
			default:
				c.rates[name] = *rate
			}
		}
	}
}
