package overload

import (
	"fmt"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const (
	lookEvery = time.Second
	// settleTime is above the time after which a leader hands a partition back to its preferred replica.
	settleTime = 7 * time.Second
)

// leaders follows the leaders of all raft groups, meta's too.
type leaders struct {
	*cluster
	// reigns has the leaders that were seen of each group, by ascending term.
	reigns  map[uint64][]reign
	changed time.Time
}

type reign struct{ node, term uint64 }

// awaitLeaders waits until so many groups have leaders that stay.
func awaitLeaders(c *cluster, groups int) *leaders {
	l := &leaders{cluster: c, reigns: make(map[uint64][]reign)}
	c.Await("settled leaders", func() error {
		if l.watch(lookEvery); len(l.reigns) < groups || time.Since(l.changed) < settleTime {
			return fmt.Errorf("%d of %d groups have one, the latest for %v", len(l.reigns), groups, time.Since(l.changed))
		}
		return nil
	})
	for group, list := range l.reigns {
		l.reigns[group] = list[len(list)-1:]
	}
	return l
}

func (l *leaders) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(lookEvery, time.Until(end)))
		l.checkAlive()
		for _, n := range l.Nodes {
			if n != l.down {
				_ = l.ask(n) // the node may be starting; judge insists on an answer
			}
		}
	}
}

func (l *leaders) ask(n *processtest.Node) error {
	d, err := l.Describe(n)
	for _, g := range d.GetGroups() {
		if list := l.reigns[g.Group]; g.Role == "leader" && (list == nil || g.Term > list[len(list)-1].term) {
			l.reigns[g.Group], l.changed = append(list, reign{n.ID, g.Term}), time.Now()
		}
	}
	return err
}

// judge allows changes only in the groups of a node that was away, which may be nil: one to another node,
// and one back.
func (l *leaders) judge(when string, away *processtest.Node) {
	for _, n := range l.Nodes {
		l.Await("the state of "+n.String(), func() error { return l.ask(n) })
	}
	changes, wrong, example := 0, 0, ""
	for group, list := range l.reigns {
		changes += len(list) - 1
		excused := away != nil && list[0].node == away.ID && (len(list) == 2 || len(list) == 3 && list[2].node == away.ID)
		if len(list) > 1 && !excused {
			wrong, example = wrong+1, fmt.Sprintf("group %d had %+v", group, list)
		}
	}
	if l.T.Logf("%s: %d changes of leaders", when, changes); wrong > 0 {
		l.T.Errorf("%s, %d groups changed leaders without a stop or a return; %s", when, wrong, example)
	}
}
