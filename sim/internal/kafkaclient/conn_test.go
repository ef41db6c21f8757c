package kafkaclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/prng"
)

// A client keeps its version of a request, until a later session needs a field that this version lacks.
func TestVersionFollowsItsFloor(t *testing.T) {
	const key = kmsg.ConsumerGroupHeartbeat
	c := &conn{
		process: &process{random: prng.New(1), versions: map[kmsg.Key]int16{key: 0}},
		served:  []kmsg.ApiVersionsResponseApiKey{{ApiKey: key.Int16(), MaxVersion: 1}},
	}
	for floor := range int16(2) {
		c.floors = map[kmsg.Key]int16{key: floor}
		if got := c.version(key); got != floor {
			t.Errorf("the version is %d, want %d", got, floor)
		}
	}
}
