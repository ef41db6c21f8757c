package client_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// A test can start a cluster of its own, as testProduceWithKey below does. In a real test file,
// that function would be named TestProduceWithKey.
func Example_inATest() {
	_ = testProduceWithKey
}

func testProduceWithKey(t *testing.T) {
	bootstrap := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"orders": 4}}).Bootstrap()
	if err := produceWithKey(t.Context(), bootstrap); err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Config{Bootstrap: bootstrap})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	for r, err := range c.Read(t.Context(), "orders", client.ReadOptions{}) {
		if err != nil || string(r.Value) != "2 books" {
			t.Errorf("the order is %q, %v", r.Value, err)
		}
		break
	}
}
