package kafkaclient

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/world"
)

// Admin carries out a plan.KafkaAdmin. It changes a topic, a user and an ACL of its own, each time
// through any node. A change whose outcome is unknown is its last, because it could undo later ones.
type Admin struct {
	*process
	// name is that of the topic, of the user and of the ACL's resource.
	name string
	left int64
	// states has the state after each acknowledged change. doubt is that after an unanswered one, or nil.
	states []adminState
	doubt  *adminState
}

// adminState is what the cluster has of an Admin. A zero value means that the thing does not exist.
type adminState struct {
	partitions int32
	configs    adminConfigs
	settings   adminSettings
	iterations int32
	acl        bool
}

type adminConfigs struct {
	retention         string
	compacts, deletes bool
}

var defaultConfigs = adminConfigs{retention: "-1", deletes: true}

// set notes a config. A value from the cluster's settings counts as none, because the oracle judges it.
func (c *adminConfigs) set(name, value string, fromCluster bool) {
	switch name {
	case testbed.RetentionTime:
		if c.retention = value; fromCluster {
			c.retention = defaultConfigs.retention
		}
	case cleanupPolicy:
		if fromCluster {
			value = "delete"
		}
		c.compacts, c.deletes = strings.Contains(value, "compact"), strings.Contains(value, "delete")
	}
}

const cleanupPolicy = "cleanup.policy"

// adminErrors are those after which an admin client tries again.
var adminErrors = []code{networkException, requestTimedOut, notController}

// StartAdmin starts an admin client on a machine of its own. It returns nil if the cluster's level is too low.
func StartAdmin(run *testbed.Run, c Cluster, f *plan.Fault) *Admin {
	if !isServed(run) {
		return nil
	}
	a := &Admin{name: fmt.Sprint("admin", f.Number), left: f.Strength, states: []adminState{{}}}
	host := run.ClientHost(a.name)
	host.Start(func(place world.Place) env.Process {
		a.process = newProcess(Config{Run: run, Cluster: c, Host: host}, place)
		return a.process
	})
	run.LogFault(f, a.name, histories.Point)
	a.next()
	return a
}

func (a *Admin) now() adminState { return a.states[len(a.states)-1] }

// readTimeout is short, so that the client spends its time at nodes that work.
const readTimeout = 100 * env.Millisecond

// next reads at some node after a pause. If that node answers, it gets the next change.
func (a *Admin) next() {
	if a.left--; a.left < 0 {
		return
	}
	a.Run.BeforeHeal(env.Millisecond<<a.random.Between(0, 5), func() {
		a.Host.Do(func(env.Process) {
			a.timeout = readTimeout
			c := a.connTo(pick(a.random, a.Cluster.Bootstrap()), kmsg.Metadata)
			a.read(c, func() {
				// While the log differs, no further change may cure that. CheckEnd then tells a late log from a wrong one.
				if c.isOpen() && a.doubt == nil && a.committed() == a.now() && !a.Run.Healed() {
					a.change(c)
				} else {
					a.next()
				}
			})
		})
	})
}

func (a *Admin) change(c *conn) {
	after := a.now()
	q := a.drawChange(&after)
	a.doubt, a.timeout = &after, testbed.AdminTimeout
	ask(c, q, func(r kmsg.Response) {
		if a.succeeded(q, r, invalidReplicationFactor) { // too few nodes may be left
			a.states, a.doubt = append(a.states, after), nil
		}
		a.next()
	})
}

// succeeded reports whether an answer has no error. It fails the run for one that is neither transient nor fair.
func (a *Admin) succeeded(q kmsg.Request, r kmsg.Response, fair ...code) bool {
	first := firstError(reflect.ValueOf(r))
	key := kmsg.Key(q.Key())
	if key == kmsg.CreateTopics && first == kafkaStorageError && a.Run.Excuses().Use(excuse.FullDisks, a.metaLackedRoom()) {
		return false
	}
	if first != none {
		a.expect(key, first, slices.Concat(adminErrors, fair))
	}
	return r != nil && first == none
}

// metaLackedRoom reports whether half of meta's voters had a full disk within the timeout of a request.
func (a *Admin) metaLackedRoom() bool {
	hadRoom := func(host env.Endpoint) bool {
		until, full := a.Run.FullUntil[host]
		return !full || until+testbed.AdminTimeout < a.Run.World.Agenda.Now()
	}
	committed := a.Run.Oracle.Quorums(api.MetaGroup, func(env.Endpoint) bool { return false })
	return slices.ContainsFunc(committed, func(voters []env.Endpoint) bool {
		return len(slices.DeleteFunc(slices.Clone(voters), hadRoom))*2 >= len(voters)
	})
}

// firstError returns the first error at any depth of an answer.
func firstError(v reflect.Value) (first code) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			first = cmp.Or(first, firstError(v.Index(i)))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if first = cmp.Or(first, firstError(value)); field.Name == "ErrorCode" {
				first = cmp.Or(first, code(value.Int()))
			}
		}
	}
	return first
}

// committed returns the state by the meta group's log.
func (a *Admin) committed() (s adminState) {
	m := a.Run.Oracle.Meta()
	if t := m.TopicByName(a.name); t != nil {
		s.partitions, s.configs = int32(len(t.Partitions)), defaultConfigs
		for _, c := range m.Configs(t) {
			s.configs.set(c.Name, c.Value, c.FromCluster)
		}
	}
	for _, one := range m.Settings(0) {
		s.settings.set(one.Name, one.Value)
	}
	for _, u := range m.Access().Users {
		if u.Name == a.name {
			s.iterations = int32(u.Iterations)
		}
	}
	s.acl = slices.Contains(m.Access().Rules, access.Rule{
		Principal: "User:" + a.name, Operation: api.Acl_READ, Resource: api.Acl_TOPIC, Name: a.name, Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW,
	})
	return s
}

// CheckEnd compares the meta group's log with what was acknowledged. The cluster must be at rest.
func (a *Admin) CheckEnd() {
	if have := a.committed(); have != a.now() && (a.doubt == nil || have != *a.doubt) {
		a.fail(oracle.ConfigLost, oracle.About(oracle.Clients), "its last acknowledged change led from %+v to %+v, but the cluster has %+v",
			a.states[max(len(a.states)-2, 0)], a.now(), have)
	}
}
