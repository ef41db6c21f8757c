package clients

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
)

// These times stand in testdata/Copier.java, too. The timeouts are far below the clients'
// defaults, so that a fault takes seconds.
const (
	requestTimeout     = 2 * time.Second
	sessionTimeout     = 6 * time.Second // the least that a classic group allows
	transactionTimeout = 5 * time.Second
	// openTime is how long a transaction stays open after its writes, so that most faults hit one.
	openTime = 100 * time.Millisecond
)

// copier is a program with the arguments BOOTSTRAP FROM TO ID. It copies the records of one topic to
// another in transactions, as a member of the group that is named like the first topic. It ends at an
// error from which its client cannot recover.
type copier struct {
	brokers      []string
	from, to, id string
}

// copierVariable names the copier that a process of the test binary runs.
const copierVariable = "COPIER"

var copiers = map[string]func(copier, context.Context) error{"reprise": copier.withOwnClient, "franz-go": copier.withFranzGo}

// runCopier is the main function of a copier in Go.
func runCopier(name string, args []string) {
	log.SetFlags(log.Lmicroseconds)
	log.Fatal(copiers[name](copier{strings.Split(args[0], ","), args[1], args[2], args[3]}, context.Background()))
}

func (c copier) withOwnClient(ctx context.Context) error {
	cl, err := client.New(client.Config{Bootstrap: c.brokers, Logger: slog.Default()})
	if err != nil {
		return err
	}
	transactor, err := cl.TransactorWith(ctx, client.TransactorOptions{ID: c.id, Timeout: transactionTimeout})
	if err != nil {
		return err
	}
	sub, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: c.from, Topics: []string{c.from}, Session: sessionTimeout})
	if err != nil {
		return err
	}
	for {
		err := transactor.Transact(ctx, func(tx *client.Tx) error {
			records, err := tx.Poll(ctx, sub)
			for _, r := range records {
				tx.Produce(c.to, client.Record{Key: r.Key, Value: r.Value})
			}
			time.Sleep(openTime)
			return err
		})
		if errors.Is(err, client.ErrFenced) {
			return err
		} else if err != nil {
			log.Print(err)
		}
	}
}

func (c copier) withFranzGo(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(franzOptions(c.brokers,
		kgo.TransactionalID(c.id), kgo.TransactionTimeout(transactionTimeout),
		kgo.ConsumerGroup(c.from), kgo.ConsumeTopics(c.from), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(requestTimeout/4), kgo.RebalanceTimeout(transactionTimeout),
		kgo.RequestTimeoutOverhead(requestTimeout/2), kgo.ProduceRequestTimeout(requestTimeout/2), kgo.FetchMaxWait(requestTimeout/2),
		kgo.RetryTimeout(transactionTimeout), kgo.MetadataMinAge(requestTimeout/4))...)
	for err == nil {
		err = c.transactWithFranzGo(ctx, session)
	}
	return err
}

// transactWithFranzGo copies one poll. It gives up after a timeout, because franz-go stays with a silent
// coordinator as long as it can connect, and the kernel accepts connections for a frozen node.
func (c copier) transactWithFranzGo(ctx context.Context, session *kgo.GroupTransactSession) error {
	fetches := session.PollFetches(ctx)
	if err := fetches.Err(); errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	var copies []*kgo.Record
	for r := range fetches.RecordsAll() {
		copies = append(copies, &kgo.Record{Topic: c.to, Key: r.Key, Value: r.Value})
	}
	if err := session.Begin(); err != nil {
		return err
	}
	written := session.ProduceSync(ctx, copies...).FirstErr() == nil
	time.Sleep(openTime)
	defer time.AfterFunc(transactionTimeout, func() { log.Fatal("the coordinator does not answer") }).Stop()
	_, err := session.End(ctx, kgo.TransactionEndTry(written))
	return err
}
