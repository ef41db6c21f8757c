package simtest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

func TestAStarvedWorldLosesTimeButKeepsTheDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := wallClock{world: new(world.World)}
		c.set(0)
		time.Sleep(time.Minute)
		c.read(env.Second)
		if c.reached != env.Second+maxLag {
			t.Errorf("the world catches up to %v", time.Duration(c.reached))
		}
		if date := time.UnixMilli(c.world.WallEpoch).Add(time.Duration(c.reached)); !date.Equal(time.Now()) {
			t.Errorf("its wall clock shows %v at %v", date, time.Now())
		}
	})
}
