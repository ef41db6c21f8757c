package client

import "time"

// AgeSpreads makes the client ask again for the number of each topic's partitions.
func (c *Client) AgeSpreads() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spread {
		s.until = time.Time{}
	}
}

// AwaitDriver returns when the core has handled all earlier calls.
func (c *Client) AwaitDriver() { c.driver.Do(func() {}) }
