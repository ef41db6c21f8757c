package client

import (
	"time"

	"github.com/reprise-mq/reprise/broker/client/hosted"
	"github.com/reprise-mq/reprise/broker/env"
)

// AgeSpreads expires the cached partition count of every topic, so that the client looks it up
// again.
func (c *Client) AgeSpreads() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spread {
		s.until = time.Time{}
	}
}

// NewOnNetwork is New with a wrapper around the real network.
func NewOnNetwork(config Config, wrap func(env.Network) env.Network) (*Client, error) {
	return newClient(config, func(c *Client) hosted.Host {
		host := c.realHost()
		host.Network = wrap(host.Network)
		return host
	})
}

// AwaitDriver returns when the core has handled all earlier calls.
func (c *Client) AwaitDriver() { c.driver.Do(func() {}) }
