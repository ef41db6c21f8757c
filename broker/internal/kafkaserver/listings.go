package kafkaserver

// listingMemory implements kafka.Memory. Its methods run within those of the gateway, so the mutex is held.
type listingMemory struct{ *conn }

// Reserve implements kafka.Memory.
func (c listingMemory) Reserve(bytes int) bool {
	o := &c.out
	if o.unwritten > 0 || o.awaitsListing {
		return false // the writer or awaitListing will wake the gateway
	}
	c.setBuilding(true)
	if o.listings.Build(bytes) {
		return true
	}
	o.awaitsListing = true
	sole := o.listings.SoleBytes(bytes)
	c.others.Go(func() { c.awaitListing(sole) })
	return false
}

// Complete implements kafka.Memory.
func (c listingMemory) Complete(bytes int) {
	c.out.listings.Add(bytes)
	c.out.listings.SetTurn(nil)
	c.out.listed += bytes
	c.setBuilding(false)
}

// setBuilding notes whether the oldest request has memory for its answer, or queues for that. Meanwhile the frames
// wait for the node, so they do not count as stalled.
func (c *conn) setBuilding(building bool) {
	if c.out.building == building {
		return
	}
	c.out.building = building
	for _, f := range c.frames {
		switch {
		case building:
			f.lease.Pin()
		case !f.produce:
			f.lease.Unpin()
		}
	}
}

// awaitListing waits for the connection's turn to build a large answer.
func (c *conn) awaitListing(bytes int) {
	turn := c.server.cfg.Budgets.LargeListings.Acquire(bytes, c.evict, c.done)
	turn.Pin()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.awaitsListing = false
	if c.phase >= flushing {
		turn.Release()
		return
	}
	c.out.listings.SetTurn(turn)
	c.resume()
}

// resume lets a request go on that waits for memory. The caller holds the mutex.
func (c *conn) resume() {
	if c.phase < flushing && c.gateway.AwaitsMemory() {
		c.gateway.Wake(c.server.now())
		c.collect()
		c.notify()
	}
}
