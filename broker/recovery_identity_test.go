package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/bootstrap"
)

func TestRecoveryReplacesALostIdentity(t *testing.T) {
	for _, missing := range []bool{false, true} {
		c := newFilledCluster(t, 10)
		c.killThree()
		d := c.Hosts[survivor].Disk
		if !d.Flip(bootstrap.IdentityFile, 25, 0) || missing && !d.LoseFile(bootstrap.IdentityFile) {
			t.Fatal("the survivor has no identity to lose")
		}
		for events, ended := 1, false; !ended; events++ {
			plan, _ := c.planRecovery(survivor)
			ended = c.applyRecovery(survivor, plan, events)
		}
		c.recoverFrom(survivor)
		c.expectRegrown(0, 10)
	}
}
