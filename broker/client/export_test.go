package client

import "time"

// AgeSpreads expires the cached partition count of every topic, so that the client looks it up
// again.
func (c *Client) AgeSpreads() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spread {
		s.until = time.Time{}
	}
}

// AwaitDriver returns when the core has handled all earlier calls.
func (c *Client) AwaitDriver() { c.driver.Do(func() {}) }
