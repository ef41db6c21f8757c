package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A client that knows nothing of transactions reads exactly the committed records, and finds the end
// of a log that ends in markers, in aborted records or in an open transaction. All nodes are restarted
// while one is open, so they also read transactions back from their disks.
func TestOldClientReadsTransactions(t *testing.T) {
	t.Parallel()
	need(t, second)
	l := &ledger{cluster: newCluster(t, today, processtest.Setup{Founder: []string{"--segment-bytes", "65536"}})}
	l.run(second, "topic", "create", "ledger")
	segment := strings.Repeat("x", 70_000)

	l.abort("aborted")
	l.expect()
	l.commit("a", "b")
	l.expect("a", "b")
	l.abort(slices.Repeat([]string{segment}, 20)...) // more than a fetch returns
	l.expect()

	err := l.transact("slow", []string{"c"}, func() error {
		l.run(second, "produce", "--topic", "ledger", "d")
		l.abort(segment)
		l.commit("e")
		l.expect()
		l.restartAll()
		l.expect()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.expect("c", "d", "e")
	l.sameBytes()
}

// ledger is a topic of one partition. Today's client writes it, and the previous release reads it.
type ledger struct {
	*cluster
	// visible has a line for each record that readers must get.
	visible string
}

// transact writes each value as a batch of one transaction. It then commits, unless decide fails.
func (l *ledger) transact(id string, values []string, decide func() error) error {
	ctx := l.T.Context()
	transactor, err := l.Client.TransactorWith(ctx, client.TransactorOptions{ID: id, Timeout: 10 * processtest.Patience})
	if err != nil {
		return err
	}
	return transactor.Transact(ctx, func(tx *client.Tx) error {
		for _, value := range values {
			if _, err := tx.Produce("ledger", client.Record{Value: []byte(value)}).Wait(ctx); err != nil {
				return err
			}
		}
		return decide()
	})
}

func (l *ledger) commit(values ...string) {
	l.T.Helper()
	l.feed(strings.Join(values, "\n"), today, "produce", "--topic", "ledger", "--transactional-id", "quick", "--compression", "lz4")
}

func (l *ledger) abort(values ...string) {
	l.T.Helper()
	reason := errors.New("the test aborts")
	if err := l.transact("quick", values, func() error { return reason }); !errors.Is(err, reason) {
		l.T.Fatalf("the abort gives %v", err)
	}
}

// expect checks that exactly the given values have become visible since its last call.
func (l *ledger) expect(values ...string) {
	l.T.Helper()
	read := func(want string, flags ...string) {
		l.T.Helper()
		if got := l.run(second, append([]string{"consume", "--topic", "ledger"}, flags...)...); got != want {
			l.T.Fatalf("consume %v prints %.200q, want %q", flags, got, want)
		}
	}
	if len(values) > 0 {
		lines := strings.Join(values, "\n") + "\n"
		l.visible += lines
		read(lines, "--group", "readers", "--from", "earliest", "--max", fmt.Sprint(len(values)))
		read(values[len(values)-1]+"\n", "--until-end", "--from", "-1")
	}
	read(l.visible, "--until-end")
	read(l.visible, "--until-end", "--from-time", "1h")
	read("", "--until-end", "--from", "latest")
}
