package server_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// A client that knows nothing of quotas sends more than its own allows, without acknowledgement. The
// metrics show that it is throttled, and that each batch is charged once and stored.
func TestQuotaHoldsUnacknowledgedRecordsBack(t *testing.T) {
	const labels = `{entity="client-id=<default>",quota="producer_byte_rate"} `
	const end = `reprise_partition_log_end_offset{partition="1",topic="orders"} `
	w := watch(t, 0)
	w.use(1)
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	succeed(t, err)
	defer c.Close(t.Context())
	limit := func(rate int64) {
		succeed(t, c.AlterQuotas(t.Context(), &client.Quota{DefaultClientId: true, ProducerByteRate: &rate}))
	}
	limit(7000) // one batch exceeds what an account saves
	size := w.sendUnacknowledged(3)
	if strings.Contains(w.await(end+"4\n"), "reprise_quota_throttled_total"+labels+"0") {
		t.Error("no wait is counted")
	}
	w.want(fmt.Sprint("reprise_quota_bytes_total", labels, 3*size, "\n"), "reprise_quota_throttled_total"+labels)
	limit(0)
	if _, body := w.get("/metrics"); strings.Contains(body, labels) {
		t.Error("a deleted quota has metrics")
	}
}

// sendUnacknowledged sends batches of one record on a link of their own, and returns the size of each.
func (w *monitoredProcess) sendUnacknowledged(batches int) int {
	conn, err := grpc.NewClient(w.s.Address(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	succeed(w.t, err)
	w.t.Cleanup(func() { _ = conn.Close() })
	link, err := rpc.NewBrokerClient(conn).Link(w.t.Context())
	succeed(w.t, err)
	data, err := batch.Encode([]batch.Record{{Value: make([]byte, 4000)}}, batch.Producer{}, batch.Plain{})
	succeed(w.t, err)
	q := api.NewRequest(&api.ProduceRequest{Topic: &api.TopicRef{Name: "orders"}, Partition: 1, Acks: api.Acks_NONE, Batch: data})
	for range batches {
		succeed(w.t, link.Send(&rpc.Requests{Requests: []*api.Request{q}}))
	}
	return len(data)
}
