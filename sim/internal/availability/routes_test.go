package availability

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// fourStations returns nodes whose links are good, apart from those between some pairs.
func fourStations(dead ...[2]int) []station {
	all := slices.Repeat([]station{{runs: true, routes: true, good: 0b1111, heard: 0b1111}}, 4)
	for _, pair := range dead {
		for i, end := range pair {
			all[end].good &^= 1 << pair[1-i]
			all[end].heard = all[end].good
		}
	}
	return all
}

// Node 0 keeps sending to node 1 on one route.
func TestRoutes(t *testing.T) {
	const direct = -1
	stopped := fourStations([2]int{0, 1})
	stopped[2].runs = false
	stopped[2].routes = false
	for name, c := range map[string]struct {
		stations     []station
		via          int
		drops, wrong bool
	}{
		"a good link":                      {fourStations(), direct, false, false},
		"a needless detour":                {fourStations(), 2, false, true},
		"a dead link":                      {fourStations([2]int{0, 1}), direct, false, true},
		"a dead link without a detour":     {fourStations([2]int{0, 1}, [2]int{0, 2}, [2]int{1, 3}), direct, false, false},
		"a detour":                         {fourStations([2]int{0, 1}), 2, false, false},
		"a forwarder that drops":           {fourStations([2]int{0, 1}), 2, true, true},
		"a forwarder that has stopped":     {stopped, 2, false, true},
		"a detour over a second dead link": {fourStations([2]int{0, 1}, [2]int{1, 2}), 2, false, true},
		"a detour around both":             {fourStations([2]int{0, 1}, [2]int{1, 2}), 3, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			j, nodes := judgeOfThree(t)
			j.health.nodes = append(j.health.nodes, machine{name: "n4:1"})
			send := func(span env.Time) {
				for end := j.now() + span; j.now() < end; nodes.Run(lookEvery) {
					j.routes.judge(c.stations)
					if j.now() <= j.routes.settled {
						continue
					}
					j.routes.sent(route{from: 0, via: c.via, to: 1}, 7)
					j.Delivered(7)
					if !c.drops {
						j.routes.forwarded(c.via, 1)
					}
				}
			}
			// It takes 35 ticks to find a route, and a lapse may last for 10.
			send(47 * j.tick)
			if v := j.run.Violation(); v != nil {
				t.Errorf("within the bound: %+v", v)
			}
			send(2 * j.tick)
			if v := j.run.Violation(); (v != nil && v.Name == WrongRoute) != c.wrong {
				t.Errorf("beyond the bound, the violation is %+v; want one: %t", v, c.wrong)
			}
		})
	}
}

func TestClientsAreJudgedWhileEachDeadLinkHasADetour(t *testing.T) {
	for name, c := range map[string]struct {
		dead   [][2]int
		down   nodeSet
		judged bool
	}{
		"no dead link":                 {nil, 0, false},
		"two dead links":               {[][2]int{{0, 1}, {1, 2}}, 0, true},
		"one forwarder is down":        {[][2]int{{0, 1}}, 0b0100, true},
		"the only forwarder is down":   {[][2]int{{0, 1}, {1, 2}}, 0b1000, false},
		"the way needs two forwarders": {[][2]int{{0, 1}, {0, 2}, {1, 3}}, 0, false},
	} {
		var h health
		for i, s := range fourStations(c.dead...) {
			h.nodes = append(h.nodes, machine{condition: healthy, good: s.good, open: s.good})
			if c.down.has(i) {
				h.nodes[i].condition = down
			}
		}
		if judged := h.bridgedLink() != nil; judged != c.judged {
			t.Errorf("%s: judged: %t, want %t", name, judged, c.judged)
		}
	}
}
