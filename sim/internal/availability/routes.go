package availability

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// WrongRoute: a node keeps sending on a dead route although another works, keeps a needless detour, or does not
// forward.
const WrongRoute oracle.Name = "wrong-route"

const (
	// routeTicks is the time in which nodes find their routes: 16 ticks of silence, then one probe each to report
	// that, to ask for a detour and to offer one. Each of the three may be lost once, which costs 5 ticks.
	routeTicks = 16 + 3*(1+5)
	// lapseTicks is how long a route may be wrong after that. A good link may lose three probes in a row.
	lapseTicks = 10
)

// routeJudge judges the way that each message between two nodes takes. Routes depend only on links and on which
// nodes run, so it judges beside all other faults, and with any number of dead links.
type routeJudge struct {
	*Judge
	// stations is the network at the last look, and changed is when that last changed.
	stations []station
	changed  env.Time
	// settled is from when routes must be right.
	settled env.Time
	// roster has the nodes' addresses in meta, and the cluster level. rosterAt is an index of meta that has them.
	roster   roster
	rosterAt api.Index
	// handed has the messages that are on their way to a forwarder, by number.
	handed map[uint64]route
	// owed has the messages that each forwarder has got and not passed on.
	owed map[int][]debt
	// wrongSince has the first wrong message from one node to another. suspect is one that came lapseTicks later.
	// It counts at the next look, because a fault may have struck since the last.
	wrongSince map[[2]int]env.Time
	suspect    *oracle.Violation
}

// station is what routes need to know of a node.
type station struct {
	life uint64
	runs bool
	// routes: it serves, has a true clock, and knows the addresses of all nodes.
	routes      bool
	good, heard nodeSet
}

type roster struct {
	level     api.Level
	addresses []string
}

// route is the way of a message, by indexes of nodes. via is -1 for the direct link.
type route struct{ from, via, to int }

// debt is a message that has arrived at its forwarder.
type debt struct {
	route
	since env.Time
}

func newRouteJudge(j *Judge) routeJudge {
	return routeJudge{Judge: j, handed: make(map[uint64]route), owed: make(map[int][]debt), wrongSince: make(map[[2]int]env.Time)}
}

// look is called every lookEvery, after the look at the world.
func (j *routeJudge) look() {
	if j.run.Plan.Overload.Used() {
		return // probes wait in full queues
	}
	j.readRoster()
	stations := make([]station, len(j.health.nodes))
	for i, m := range j.health.nodes {
		host := j.cluster.Nodes[i].Host
		informed := slices.Contains(j.roster.addresses, string(host.Address)) && j.run.MetaApplied(host.Name) >= j.rosterAt
		routes := m.runs() && informed && !host.Impaired() && j.roster.level >= api.FlowLevel
		stations[i] = station{m.life, m.runs(), routes, m.good, m.heard}
	}
	j.judge(stations)
}

func (j *routeJudge) readRoster() {
	m := j.run.Oracle.Meta()
	now := roster{level: m.Level()}
	for _, n := range m.Nodes() {
		now.addresses = append(now.addresses, n.Address)
	}
	if now.level != j.roster.level || !slices.Equal(now.addresses, j.roster.addresses) {
		j.roster = now
		j.rosterAt = j.run.Oracle.LastCommitted(api.MetaGroup)
		j.stations = nil
	}
}

// judge starts over if the network has changed. Otherwise it holds the messages since the last look against it.
func (j *routeJudge) judge(stations []station) {
	if !slices.Equal(stations, j.stations) {
		j.stations = stations
		j.changed = j.now()
		j.settled = j.now() + env.Time(routeTicks+j.run.NodeLimits().DetourTicks)*j.tick
		j.suspect = nil
		clear(j.handed)
		clear(j.owed)
		clear(j.wrongSince)
		return
	}
	if v := j.suspect; v != nil {
		j.run.FailAbout(v.Name, *v.About, "%s", v.Message)
	}
	for via := range j.stations {
		// A process gets a message a moment after its machine, so the latest debts stay.
		for len(j.owed[via]) > 0 && j.owed[via][0].since+lookEvery <= j.now() {
			j.noteWrong(j.owed[via][0].route, "%[3]s does not forward messages of %[1]s to %[2]s, although it reaches both")
			j.owed[via] = j.owed[via][1:]
		}
	}
}

// Transmitted is called with each message as it goes over a link, so a message on a detour comes twice.
func (j *Judge) Transmitted(from, to env.Endpoint, m *api.Message, number uint64) {
	if j.routes.stations == nil || j.now() <= j.routes.settled || m.GetProbe() != nil {
		return
	}
	r, d := route{from: j.health.index(from), via: -1, to: j.health.index(to)}, m.GetDetour()
	switch {
	case min(r.from, r.to) < 0:
	case d.GetFrom() != "":
		j.routes.forwarded(r.from, r.to)
	case d.GetTo() != "":
		target, _ := j.run.World.Unwrap(to, m)
		j.routes.sent(route{from: r.from, via: r.to, to: j.health.index(target)}, number)
	default:
		j.routes.sent(r, number)
	}
}

func (j *routeJudge) sent(r route, number uint64) {
	if r.to < 0 || r.to == r.via || !j.stations[r.from].routes || !j.stations[r.to].routes {
		return
	}
	switch {
	case r.via < 0:
		if !j.carries(r.from, r.to) && j.hasGoodRoute(r) {
			j.noteWrong(r, "%[1]s keeps sending over its dead link to %[2]s, although a third node reaches both")
		}
	case j.stations[r.from].good.has(r.to):
		j.noteWrong(r, "%[1]s keeps sending to %[2]s through %[3]s, although their own link is good")
	case j.isGood(r):
		j.handed[number] = r
	case j.stations[r.via].runs && !j.stations[r.via].routes:
		// This forwarder may not notice that its own link is dead.
	case (!j.carries(r.from, r.via) || !j.carries(r.via, r.to)) && j.hasGoodRoute(r):
		j.noteWrong(r, "%[1]s keeps sending to %[2]s through %[3]s, although that way is dead and another node reaches both")
	}
}

// carries reports whether a message can get from one node to the next.
func (j *routeJudge) carries(from, to int) bool {
	return j.stations[from].heard.has(to) && j.stations[to].runs
}

func (j *routeJudge) isGood(detour route) bool {
	via := &j.stations[detour.via]
	return via.routes && via.good.has(detour.from) && via.good.has(detour.to)
}

// hasGoodRoute reports whether some node could forward between the ends of a route.
func (j *routeJudge) hasGoodRoute(r route) bool {
	for r.via = range j.stations {
		if j.isGood(r) {
			return true
		}
	}
	return false
}

func (j *routeJudge) delivered(number uint64) {
	if r, isHanded := j.handed[number]; isHanded {
		delete(j.handed, number)
		j.owed[r.via] = append(j.owed[r.via], debt{r, j.now()})
	}
}

// forwarded settles a debt of a forwarder, if it has one for that receiver.
func (j *routeJudge) forwarded(via, to int) {
	if i := slices.IndexFunc(j.owed[via], func(d debt) bool { return d.to == to }); i >= 0 {
		j.owed[via] = slices.Delete(j.owed[via], i, i+1)
	}
}

// noteWrong takes a format with the names of the sender, the receiver and the forwarder.
func (j *routeJudge) noteWrong(r route, format string) {
	ends := [2]int{r.from, r.to}
	j.wrongSince[ends] = cmp.Or(j.wrongSince[ends], j.now())
	if j.suspect != nil || j.now() < j.wrongSince[ends]+lapseTicks*j.tick {
		return
	}
	from, to, via := j.health.nodes[r.from].name, j.health.nodes[r.to].name, j.health.nodes[max(r.via, 0)].name
	j.suspect = oracle.About(oracle.Nodes).On(from, to).Violation(WrongRoute, j.now(),
		"%s. No link has changed and no node has started or stopped for %d ms", fmt.Sprintf(format, from, to, via), (j.now()-j.changed)/env.Millisecond)
}
