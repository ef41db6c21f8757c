package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/partition"
)

func TestGroupStopsAtBrokenInvariants(t *testing.T) {
	waiting := command.Tag{Origin: 1, Number: 7}
	g := &group{lastAnswered: 8, waiting: map[command.Tag]func(*api.Response){waiting: func(*api.Response) {}}}
	empty := &partitionMachine{group: g, state: partition.New(0, 0)}
	for _, c := range []struct {
		want string
		act  func()
	}{
		{"answers proposal 7 after proposal 8", func() { g.finish(waiting, func() *api.Response { return nil }) }},
		{"two proposals with number 7", func() { g.assertTagUnused(waiting) }},
		{"from 0 to 0, but its frame takes 3 offsets", func() { empty.assertEndAdvanced(2, nil, 0, 3) }},
		{"at offset 4, but was appended at 0", func() {
			empty.assertAppendedAtEnd(2, 0, &partition.Outcome{Base: 4, Count: 1})
		}},
		{"log start back from 5 to 0", func() { empty.assertStartInRange(2, 5) }},
	} {
		t.Run(c.want, func(t *testing.T) {
			defer func() {
				got := fmt.Sprint(recover())
				if !strings.HasPrefix(got, invariant.Prefix) || !strings.Contains(got, c.want) {
					t.Errorf("the panic is %q", got)
				}
			}()
			c.act()
		})
	}
}
