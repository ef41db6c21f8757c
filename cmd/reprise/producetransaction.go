package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// checkTransaction validates the flags of a transaction. An empty id is an error, because a script with
// an unset variable must not write without a transaction.
func (f *produceFlags) checkTransaction(changed func(string) bool) error {
	switch t := f.transaction; {
	case t.ID == "" && changed("transactional-id"):
		return cli.Usagef("--transactional-id is empty")
	case t.ID == "" && changed("transaction-timeout"):
		return cli.Usagef("--transaction-timeout needs --transactional-id")
	case t.ID != "" && f.acks == "none":
		return cli.Usagef("--acks none: a transaction needs acknowledgements")
	case t.Timeout < time.Millisecond:
		return cli.Usagef("--transaction-timeout %v: it must be 1ms at least", t.Timeout)
	}
	return nil
}

// produceTransaction writes the value in args, or else all of standard input, as one transaction.
func (p *producer) produceTransaction(cmd *cobra.Command, args []string) error {
	ctx, count := cmd.Context(), 1
	write := func(tx *client.Tx) (err error) {
		count, err = p.addLines(ctx, tx, cmd.InOrStdin())
		return err
	}
	if len(args) == 1 {
		record, err := p.input.Parse([]byte(args[0]))
		if err != nil {
			return cli.Usagef("%q: %v", args[0], err)
		}
		write = func(tx *client.Tx) error { return p.await(ctx, tx.ProduceTo(p.topic, p.partition, record)) }
	}
	t, err := p.client.TransactorWith(ctx, p.transaction)
	if err != nil {
		return err
	}
	// A signal ends the transaction only until it commits. After that it would leave the outcome unknown.
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	detach := context.AfterFunc(ctx, cancel)
	err = t.Transact(own, func(tx *client.Tx) error {
		err := write(tx)
		if !detach() || ctx.Err() != nil {
			return errors.New("the command was stopped")
		}
		return err
	})
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "%d records committed\n", count)
	}
	return p.explainAbort(err)
}

// explainAbort rewords the error of a transaction that the cluster has aborted, because the node's
// advice is for the authors of clients. It returns other errors unchanged.
func (p *producer) explainAbort(err error) error {
	var e *client.Error
	// An invalid line and a signal have the same code, but are not transient.
	byCluster := errors.As(err, &e) && e.Code == api.Code_TRANSACTION_ABORTED && e.Definite && client.IsTransient(err)
	if !byCluster {
		return err
	}
	reworded := *e
	reworded.Message = fmt.Sprintf("the transaction exceeded --transaction-timeout %v, or an operator aborted it; "+
		"no record was committed, so run the command again", p.transaction.Timeout)
	return &reworded
}

// addLines adds each line to a transaction, and waits for the acknowledgements. It stops at the first
// line that is invalid or fails.
func (p *producer) addLines(ctx context.Context, tx *client.Tx, in io.Reader) (count int, err error) {
	reading, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	underWay := make(chan *client.Produced, maxUnderWay)
	var wg sync.WaitGroup
	wg.Go(func() {
		for produced := range underWay {
			if err := p.await(reading, produced); err != nil {
				stop(err)
			}
		}
	})
	for line := range p.input.read(reading, in) {
		if line.err != nil {
			stop(fmt.Errorf("standard input, %w", line.err))
			break
		}
		underWay <- tx.ProduceTo(p.topic, p.partition, line.record)
		count++
	}
	close(underWay)
	wg.Wait()
	return count, context.Cause(reading)
}
