package simtest_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// The client's retries store each order once, although the partition's leader loses power.
func ExampleRun() {
	t := exampleT{} // in a test, its *testing.T
	config := simtest.Config{Topics: []simtest.Topic{{Name: "orders"}}, Seed: 1}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		c.Go("shop", func(ctx context.Context, producer *client.Client) error {
			for i := range 10 {
				if _, err := producer.Produce(ctx, "orders", 0, client.Record{Value: fmt.Append(nil, i)}); err != nil {
					return err
				}
				time.Sleep(time.Second) // virtual time
			}
			return nil
		})
		c.Sleep(3 * time.Second)
		c.Crash(c.Leader("orders", 0), 5*time.Second)
		c.Wait("shop")
		c.Settle()
		fmt.Println(len(c.Records("orders")), "orders")
	})
	// Output: 10 orders
}

// This program has a bug: if it is killed before it gets the answer, it sends its order again.
func ExampleFind() {
	t := exampleT{} // in a test, its *testing.T
	config := simtest.Config{
		Topics:   []simtest.Topic{{Name: "orders"}},
		Schedule: []simtest.Fault{{Kind: simtest.KillAfterProduce, Target: "shop", At: time.Second, For: time.Second}},
	}
	failure := simtest.Find(t, config, func(c *simtest.Cluster) {
		c.Go("shop", func(ctx context.Context, producer *client.Client) error {
			time.Sleep(2 * time.Second)
			_, err := producer.Produce(ctx, "orders", 0, client.Record{Value: []byte("2 books")})
			return err
		})
		c.Wait("shop")
		c.Settle()
		if n := len(c.Records("orders")); n != 1 {
			c.Errorf("%d orders, want 1", n)
		}
	})
	if failure != nil {
		fmt.Println(failure.Name, "fails after", failure.Faults[0].Kind)
	}
	// Output: assertion fails after KillAfterProduce
}

// exampleT stands for the *testing.T that an example lacks.
type exampleT struct{}

func (exampleT) Helper()                           {}
func (exampleT) Name() string                      { return "Example" }
func (exampleT) Failed() bool                      { return false }
func (exampleT) Logf(format string, args ...any)   { log.Printf(format, args...) }
func (exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
