package clientprom_test

import (
	"context"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/clientprom"
	"github.com/reprise-mq/reprise/broker/embed"
)

func TestMetrics(t *testing.T) {
	ctx := t.Context()
	registry := prometheus.NewPedanticRegistry()
	labelled := prometheus.WrapRegistererWith(prometheus.Labels{"program": "shop"}, registry)
	for range 2 { // two clients share the metrics
		c, err := client.New(client.Config{Bootstrap: embed.Run(t, embed.Config{Nodes: 1}).Bootstrap(), Hooks: clientprom.Hooks(labelled)})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.CreateTopic(ctx, "orders", client.TopicOptions{Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Produce(ctx, "orders", 0, client.Record{Value: []byte("2 books")}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Fetch(ctx, "orders", 0, 0, client.FetchOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := c.Close(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
	}
	got := gather(t, registry)
	for name, want := range map[string]float64{
		"produced_records_total": 2, "produced_bytes_total": 14, "produce_duration_seconds": 2,
		"consumed_records_total": 2, "consumed_bytes_total": 14, "buffered_bytes": 0, "connections": 0,
	} {
		if value, ok := got["reprise_client_"+name]; !ok || value != want {
			t.Errorf("%s is %v, not %v", name, value, want)
		}
	}
	if got["reprise_client_requests_total"] < 6 || got["reprise_client_requests_total"] != got["reprise_client_request_duration_seconds"] {
		t.Errorf("%v", got)
	}
}

// gather returns each metric's sum over all labels. For a histogram, that is the number of samples.
func gather(t *testing.T, from prometheus.Gatherer) map[string]float64 {
	families, err := from.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sums := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			sums[f.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return sums
}

// describer lists the metrics that are registered with it.
type describer struct {
	prometheus.Registerer
	to chan<- *prometheus.Desc
}

func (d describer) Register(c prometheus.Collector) error {
	c.Describe(d.to)
	return nil
}

// docs/guides/go-client.md must list exactly the metrics that the client exports, with their labels.
func TestMetricsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	listed, there := map[string]string{}, map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(reprise_client_[a-z_]+)` \\| ([^|]*) \\|").FindAllStringSubmatch(string(page), -1) {
		listed[row[1]] = row[2]
	}
	descriptions := make(chan *prometheus.Desc, 100)
	clientprom.Hooks(describer{to: descriptions})
	close(descriptions)
	text := regexp.MustCompile(`fqName: "([^"]+)".*variableLabels: \{([^}]*)\}`)
	for d := range descriptions {
		m := text.FindStringSubmatch(d.String())
		there[m[1]] = strings.ReplaceAll(m[2], ",", ", ")
	}
	if !maps.Equal(listed, there) {
		t.Errorf("the page lists\n%v\nand there are\n%v", listed, there)
	}
}

// Every call that takes text fails with an error if the text is not UTF-8, and no hook panics.
func TestTextThatIsNotUTF8(t *testing.T) {
	const bad = "a\xffb"
	ctx, registry := t.Context(), prometheus.NewPedanticRegistry()
	c, err := client.New(client.Config{Bootstrap: embed.Run(t, embed.Config{Nodes: 1}).Bootstrap(), Hooks: clientprom.Hooks(registry)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.WithoutCancel(ctx))
	if _, there := gather(t, registry)["reprise_client_retries_total"]; !there {
		t.Error("the counter of retries does not exist from the start")
	}
	acl := &api.Acl{Principal: "User:" + bad, Name: bad}
	for what, err := range map[string]error{
		"produce":        errorOf(c.Produce(ctx, bad, 0, client.Record{})),
		"produce to any": errorOf(c.Produce(ctx, bad, client.AnyPartition, client.Record{})),
		"produce all":    errorOf(c.ProduceAll(ctx, bad, client.Record{Key: []byte("k")})),
		"consume":        errorOf(c.Consume(bad, 0, client.Earliest).Next(ctx)),
		"group":          errorOf(c.Subscribe(ctx, client.SubscribeOptions{Group: bad, Topics: []string{"t"}})),
		"group's topic":  errorOf(c.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{bad}})),
		"instance":       errorOf(c.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"t"}, Instance: bad})),
		"describe group": errorOf(c.DescribeGroup(ctx, bad)),
		"fetch offsets":  errorOf(c.FetchOffsets(ctx, "g", &api.GroupPartition{Topic: bad})),
		"reset offsets":  c.ResetOffsets(ctx, "g", []*api.GroupOffset{{Partition: &api.GroupPartition{Topic: bad}}}),
		"reset metadata": c.ResetOffsets(ctx, "g", []*api.GroupOffset{{Metadata: bad}}),
		"config":         c.AlterTopic(ctx, "t", client.TopicChange{Unset: []string{bad}}),
		"user":           c.CreateUser(ctx, bad, "password"),
		"create ACLs":    c.CreateAcls(ctx, acl),
		"describe ACLs":  errorOf(c.DescribeAcls(ctx, acl)),
	} {
		if err == nil {
			t.Errorf("%s succeeds", what)
		}
	}
	if n := gather(t, registry)["reprise_client_produced_records_total"]; n == 0 {
		t.Error("the failed produces are not counted")
	}
}

func errorOf[T any](_ T, err error) error { return err }
