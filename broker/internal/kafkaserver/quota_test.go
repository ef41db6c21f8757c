package kafkaserver_test

import (
	"bytes"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/server"
)

// The quota is so low that one batch uses it up for the rest of the test.
func TestQuotaOfAUser(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	g.setACLs(g.acl(kmsg.ACLPermissionTypeAllow, "write topic"), g.acl(kmsg.ACLPermissionTypeAllow, "read topic"))
	alter := func(remove bool) {
		succeed[kmsg.Response](g.admin, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("ann")}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1, Remove: remove}, {Key: "consumer_byte_rate", Value: 1, Remove: remove}},
		}}})
	}
	alter(false)
	q := produce(-1, batchOf(t, make([]byte, 1000), batch.Plain{}))
	first := produced(g.ann.ask(q)).BaseOffset
	for i := range 2 {
		if r := succeed[*kmsg.FetchResponse](g.ann, fetch(first, 0)); r.ThrottleMillis == 0 || (len(fetched(r)) > 0) != (i == 0) {
			t.Errorf("fetch %d has %d bytes, and a throttle time of %d", i, len(fetched(r)), r.ThrottleMillis)
		}
	}
	g.ann.send(encode(q))
	for i := range int64(5) {
		if r := succeed[*kmsg.ProduceResponse](g.admin, q); r.ThrottleMillis > 0 || produced(r).BaseOffset != first+1+i {
			t.Fatalf("another user gets %+v", r)
		}
	}
	alter(true)
	if got := produced(g.ann.receive(q)); got.BaseOffset != first+6 {
		t.Errorf("the produce that has waited gets %+v", got)
	}
}

func TestUnenforcedQuotasAreRefusedAloneAndNeverShown(t *testing.T) {
	t.Parallel()
	type op = kmsg.AlterClientQuotasRequestEntryOp
	at, _ := startNode(t, func(*server.Config) {})
	w := dial(t, at).createTopic()
	alter := func(ops ...op) kmsg.Request {
		entity := []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("ann")}}
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: ops}}}
	}
	for _, key := range []string{"request_percentage", "controller_mutation_rate"} {
		unenforced, rate := op{Key: key, Value: 50}, op{Key: "producer_byte_rate", Value: 1000}
		succeed[kmsg.Response](w, alter(rate, unenforced))
		if codesOf(w.ask(alter(unenforced))) == nil {
			t.Errorf("%s is accepted alone", key)
		}
		shown := succeed[*kmsg.DescribeClientQuotasResponse](w, &kmsg.DescribeClientQuotasRequest{}).Entries
		if len(shown) != 1 || len(shown[0].Values) != 1 || shown[0].Values[0].Key != rate.Key {
			t.Errorf("the quotas are %+v, want only the byte rate", shown)
		}
	}
}

func TestProtocolsShareAQuota(t *testing.T) {
	t.Parallel()
	at, _ := startNode(t, func(*server.Config) {})
	w := dial(t, at).createTopic()
	w.ask(produce(-1, batchOf(t, make([]byte, 1000), batch.Plain{})))
	k, err := client.New(client.Config{Bootstrap: []string{at}, ClientID: "other"})
	check(t, err)
	defer k.Close(t.Context())
	check(t, k.AlterQuotas(t.Context(), &client.Quota{DefaultUser: true, ConsumerByteRate: new(int64(1))}))
	_, err = k.Fetch(t.Context(), "t", 0, 1, client.FetchOptions{})
	check(t, err)
	if r := succeed[*kmsg.FetchResponse](w, fetch(0, 0)); r.ThrottleMillis == 0 || len(fetched(r)) > 0 {
		t.Errorf("the fetch gets %+v", r)
	}
}

// narrowable is a socket that notes the sizes that its receive buffer is given.
type narrowable struct {
	net.Conn
	sizes []int
}

func (n *narrowable) SetReadBuffer(bytes int) error {
	n.sizes = append(n.sizes, bytes)
	return nil
}

// A client has left three produces in its socket. The answer to the first one shows that it is gone.
func TestBacklogOfAProducerThatHasLeft(t *testing.T) {
	for name, c := range map[string]struct {
		throttleMs         int32
		acks               int16
		appended, narrowed int
	}{
		"within its quota":       {acks: -1, appended: 3},
		"throttled":              {throttleMs: 10, acks: -1, appended: 1, narrowed: 1},
		"throttled, with acks=0": {throttleMs: 10, appended: 3, narrowed: 1},
	} {
		t.Run(name, func(t *testing.T) {
			onBench(t, func(t *testing.T, b *bench) {
				b.hasQuotas, b.throttleMs = true, c.throttleMs
				ours, theirs := net.Pipe()
				ours.Close()
				socket, later := &narrowable{Conn: theirs}, produce(c.acks, b.records)
				backlog := bytes.NewReader(encode(produce(-1, b.records), later, later))
				b.Serve(b.gate, session.Socket{Reader: backlog, Writer: socket, Closer: socket, Client: session.Client{Trust: func() {}}})
				if b.expectLogged("appended", c.appended); len(socket.sizes) != c.narrowed {
					t.Errorf("the buffer is set to %v", socket.sizes)
				}
			})
		})
	}
}
