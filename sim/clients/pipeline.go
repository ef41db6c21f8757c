package clients

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
)

// addPipeline gives each worker and reader of the pipeline a machine.
func (c *Clients) addPipeline() {
	done := func(name string) {
		c.All[slices.IndexFunc(c.All, func(one *Client) bool { return string(one.Host.Name) == name })].done = true
	}
	for i, p := range c.Pipeline.Clients(done) {
		one := &Client{clients: c, Host: c.run.ClientHost(p.Name), attempt: shortAttempt, piped: p.Application}
		if i%2 == 1 {
			one.attempt = longAttempt
		}
		if p.Kafka {
			one.kafka = kafkaclient.NewLibrary(one.kafkaConfig(), p.Application)
		}
		c.All = append(c.All, one)
	}
}

// InPipeline reports whether the client is a worker or a reader of the pipeline.
func (c *Client) InPipeline() bool { return c.piped != nil }
