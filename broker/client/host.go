package client

import (
	"context"

	"github.com/reprise-mq/reprise/broker/client/hosted"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/rpc"
)

func init() {
	hosted.NewClient = func(config Config, h hosted.Host) (*Client, error) {
		return newClient(config, func(c *Client) hosted.Host {
			c.intake.separate = true
			return h
		})
	}
}

// realHost gives the client the clock and the sockets of this machine.
func (c *Client) realHost() hosted.Host {
	driver := osenv.NewDriver()
	c.network = rpc.NewClientNetwork(driver, c.config.Credentials)
	c.network.Hold(c.config.Buffer)
	if c.config.Dial != nil {
		c.network.DialBy(c.config.Dial)
	}
	c.network.LogRenewalsTo(c.config.Logger)
	return hosted.Host{Driver: driver, Scheduler: goScheduler{driver}, Network: c.network, Seed: seed()}
}

// goScheduler is the hosted.Scheduler that leaves the order of goroutines to Go.
type goScheduler struct{ driver *osenv.Driver }

func (goScheduler) Yield()  {}
func (goScheduler) Called() {}

func (s goScheduler) PostWhenDone(ctx context.Context, f func()) func() bool {
	return context.AfterFunc(ctx, func() { s.driver.Post(f) })
}
