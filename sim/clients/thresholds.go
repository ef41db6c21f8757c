package clients

import (
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// tuneClient gives a client the thresholds of the plan.
func tuneClient(t plan.Thresholds, config *core.Config) {
	config.Limits = limits.DefaultClient()
	testbed.Tune(t, "client", config)
	testbed.Tune(t, "client", &config.Limits)
	config.Codec = testbed.Codec(batch.Compression(t[plan.WithGzip]))
	if t[plan.WithOldCodecs] != 0 {
		config.Codecs = batch.NewCodecs(testbed.Gzip(), testbed.Codec(batch.Zstd))
	}
}

// tuneConsumer gives a member of the consumer group the thresholds of the plan. With a pattern, the
// member names only its first topic, and the pattern matches all.
func tuneConsumer(t plan.Thresholds, options *core.ConsumerOptions) {
	testbed.Tune(t, "consumer", options)
	if t[plan.WithPattern] == 0 {
		return
	}
	var quoted []string
	for _, topic := range options.Topics {
		quoted = append(quoted, regexp.QuoteMeta(topic))
	}
	options.Pattern = regexp.MustCompile("^(" + strings.Join(quoted, "|") + ")$")
	options.Topics = options.Topics[:1]
}
