package plan

import (
	"errors"
	"strings"
	"testing"
)

func TestBadKafkaSettings(t *testing.T) {
	p := New(1)
	for _, c := range []struct {
		kafka Kafka
		want  string
	}{
		{Kafka{Members: -1}, "-1 members"},
		{Kafka{Members: 2, Protocol: "lazy"}, `no protocol "lazy"`},
		{Kafka{Clients: []int{0, 5}}, "the clients 0 to 4"},
		{Kafka{Shares: []ShareGroup{{}}}, "1 to 32 members"},
		{Kafka{Shares: []ShareGroup{{Members: 1, Configs: ShareConfigs{Start: "first"}}}}, `no start "first"`},
		{Kafka{Clients: []int{4}}, "client 4 speaks Kafka's protocol"},
	} {
		p.Kafka = c.kafka
		if _, err := Decode(Encode(p)); !errors.Is(err, ErrPlan) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q in it", c.kafka, err, c.want)
		}
	}
}
