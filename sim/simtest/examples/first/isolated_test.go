package first

import (
	"testing"
	"time"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func TestShopWithAnIsolatedLeader(t *testing.T) {
	topics := []simtest.Topic{{Name: "orders", Partitions: 1}}
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.NodeFaults, Seeds: 5}, func(c *simtest.Cluster) {
		c.Go("shop", shop)                               // your program, which sends 20 orders
		c.Isolate(c.Leader("orders", 0), 10*time.Second) // one fault more than the seed draws
		c.Wait("shop")
		c.Settle()
		if n := len(c.Records("orders")); n != 20 {
			c.Errorf("the topic has %d orders, want 20", n)
		}
	})
}
