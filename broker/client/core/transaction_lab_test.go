package core_test

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// lab is a client of a simulated node, with the topics "in" and "out" of two partitions. "in" has the
// record a in partition 0, and b in partition 1.
type lab struct {
	*core.Client
	t       *testing.T
	cluster *testcluster.Cluster
	host    *world.Host
	network env.Network
	// loses selects the messages that are lost, in both directions. It may be nil.
	loses func(*api.Message) bool
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, cluster: testcluster.New(t, 1, world.Unwatched{})}
	l.cluster.Start("n1:1", func(c *broker.Config) { c.Init = true })
	l.host = l.cluster.StartClient(func(p world.Place) env.Process {
		l.network, l.Client = p.Network, core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, l, p.Random)
		return l
	})
	l.cluster.Run(3 * env.Second)
	for _, name := range []string{"in", "out"} {
		l.must(func(done func(core.Result)) {
			l.CreateTopic(&api.CreateTopicRequest{Name: name, Partitions: 2}, 0, done)
		})
	}
	for p, value := range []string{"a", "b"} {
		l.must(func(done func(core.Result)) {
			l.Produce("in", api.Partition(p), []batch.Record{{Value: []byte(value)}}, core.ProduceOptions{}, done)
		})
	}
	return l
}

func (l *lab) Send(to env.Endpoint, m *api.Message) {
	if l.loses == nil || !l.loses(m) {
		l.network.Send(to, m)
	}
}

func (l *lab) Receive(from env.Endpoint, m *api.Message) {
	if l.loses == nil || !l.loses(m) {
		l.Client.Receive(from, m)
	}
}

// call starts an operation, and runs the world until it has a result.
func (l *lab) call(start func(done func(core.Result))) core.Result {
	l.t.Helper()
	var result *core.Result
	l.host.Do(func(env.Process) { start(func(r core.Result) { result = &r }) })
	l.cluster.World.Run(l.cluster.World.Agenda.Now()+100*env.Second, func() bool { return result != nil })
	if result == nil {
		l.t.Fatal("the operation hangs")
	}
	return *result
}

func (l *lab) must(start func(done func(core.Result))) core.Result {
	l.t.Helper()
	r := l.call(start)
	if r.Err != nil {
		l.t.Fatal(r.Err)
	}
	return r
}

// transactor makes a holder of the id "w", whose transactions time out after 20 s.
func (l *lab) transactor() *core.Transactor {
	t, _ := l.Transactor(core.TransactorOptions{ID: "w", Timeout: 20 * env.Second})
	return t
}

func (l *lab) begin(t *core.Transactor) (tx *core.Transaction) {
	l.t.Helper()
	l.must(func(done func(core.Result)) {
		t.Begin(core.TransactionEvents{}, 0, func(begun *core.Transaction, r core.Result) { tx = begun; done(r) })
	})
	return tx
}

func (l *lab) commit(tx *core.Transaction) core.Result {
	return l.call(func(done func(core.Result)) { tx.Commit(5*env.Second, done) })
}

func (l *lab) subscribe(group, topic string) (k *core.Consumer) {
	l.must(func(done func(core.Result)) {
		var err *api.Error
		k, err = l.Subscribe(core.ConsumerOptions{Group: group, Topics: []string{topic}}, core.ConsumerEvents{})
		done(core.Result{Err: err})
	})
	return k
}

// copy polls until nothing comes for three seconds, and produces each record to its partition of "out".
func (l *lab) copy(tx *core.Transaction, k *core.Consumer) *core.Transaction {
	for more := true; more; {
		l.call(func(done func(core.Result)) {
			tx.Poll(k, 0, 3*env.Second, func(records []core.ConsumedRecord, err *api.Error) {
				for _, r := range records {
					tx.Produce("out", r.Partition, []batch.Record{r.Record.Record}, 0, func(core.Result) {})
				}
				more = len(records) > 0
				done(core.Result{Err: err})
			})
		})
	}
	return tx
}

// wantOutput reads "out" to its end, and compares the values, those of partition 0 first.
func (l *lab) wantOutput(want string) {
	l.t.Helper()
	l.wantRead(l.readOutput(core.Start{}), want)
}

func (l *lab) readOutput(start core.Start) (reader *core.Reader) {
	l.host.Do(func(env.Process) { reader = l.Read(core.ReadRequest{Topic: "out", Start: start, UntilEnd: true}) })
	return reader
}

func (l *lab) wantRead(reader *core.Reader, want string) {
	l.t.Helper()
	var values [2]string
	for end := false; !end; {
		l.must(func(done func(core.Result)) {
			reader.Poll(0, 1000*env.Second, func(r core.ReadResult) {
				for _, record := range r.Records {
					values[record.Partition] += string(record.Value)
				}
				end = r.End
				done(core.Result{Err: r.Err})
			})
		})
	}
	l.host.Do(func(env.Process) { reader.Close() })
	if got := strings.Join(values[:], ""); got != want {
		l.t.Errorf("the output is %q, want %q", got, want)
	}
}

func (l *lab) wantResult(r core.Result, code api.Code, definite bool) {
	l.t.Helper()
	if r.Err.GetCode() != code || r.Definite != definite {
		l.t.Errorf("got %v, definite: %t; want %v, %t", r.Err, r.Definite, code, definite)
	}
}

func errorTo(done func(core.Result)) func(*api.Error) {
	return func(err *api.Error) { done(core.Result{Err: err, Definite: true}) }
}
