package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

var fileDamages = []func(d *disk.Disk, file string){
	func(d *disk.Disk, file string) { d.LoseFile(file) },
	func(d *disk.Disk, file string) { d.Flip(file, 10, 0) },
	func(d *disk.Disk, file string) { d.Flip(file, 2000, 0) },
	func(d *disk.Disk, file string) { d.Cut(file, 2048) },
}

func (c *cluster) damageJournalOf(name env.Endpoint, damage func(*disk.Disk, string)) {
	d := c.Hosts[name].Disk
	for _, file := range d.Names() {
		if strings.HasPrefix(file, bootstrap.JournalFolder) {
			damage(d, file)
		}
	}
}

// The power fails after each event of the recovery in turn.
func TestRecoveryWithoutAJournalKeepsTheSegments(t *testing.T) {
	for kind, damage := range fileDamages {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			c := newFilledCluster(t, 50)
			c.killThree()
			c.damageJournalOf(survivor, damage)
			for events, ended := 1, false; !ended; events++ {
				plan, _ := c.planRecovery(survivor)
				if log := plan.Partitions[0].Log; !log.LostTail || log.End != 50 {
					t.Fatalf("after %d events the log is %+v", events, log)
				}
				ended = c.applyRecovery(survivor, plan, events)
			}
			c.recoverFrom(survivor)
			c.fill(1, three...)
			c.expectRegrown(0, 51)
		})
	}
}

func TestLongerLogWinsWithoutItsJournal(t *testing.T) {
	c := newFilledCluster(t, 3)
	c.Hosts[three[0]].Kill()
	c.fill(40, three[1:]...)
	c.Run(env.Second)
	c.killThree()
	c.damageJournalOf(survivor, fileDamages[0])
	c.recoverFrom(three[:2]...)
	c.expectRegrown(0, 43)
}

func TestOldTermEndsWhereTheRecoveryCutTheLog(t *testing.T) {
	c := newFilledCluster(t, 3)
	c.Hosts[survivor].Kill()
	c.fill(4, three[0], three[2])
	list := func(spec api.OffsetSpec, term uint64) *api.ListOffsetsResponse {
		return c.ok(func() *api.Request {
			return api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: spec, Term: term, WithTerm: true})
		}, three...).GetListOffsets()
	}
	first, last := list(api.OffsetSpec_EARLIEST, 0).GetOffsetTerm(), list(api.OffsetSpec_LATEST, 0).GetOffsetTerm()
	c.recoverFrom(survivor)
	c.fill(9, three...)
	if start, end := list(api.OffsetSpec_EARLIEST, 0), list(api.OffsetSpec_END_OF_TERM, last); first == 0 || start.GetOffsetTerm() != first || end.GetOffset() != 3 {
		t.Errorf("the log of the terms %d to %d now starts with %v, and they end with %v", first, last, start, end)
	}
}
