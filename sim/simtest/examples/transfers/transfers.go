// Package transfers is an example for simtest, on transactions. Its bug is a write outside the
// transaction.
//
// A clerk reads transfers, and writes a debit and a credit for each.
//
// This package is not a stable API.
package transfers

import (
	"context"

	"github.com/reprise-mq/reprise/broker/client"
)

// Clerk books each transfer exactly once.
type Clerk struct {
	// ID is the transactional id.
	ID string
	// CreditsOutside is the bug: the credits count even if the transaction aborts.
	CreditsOutside bool
}

// Run books transfers until ctx ends, or another clerk takes the id.
func (k Clerk) Run(ctx context.Context, c *client.Client) error {
	t, err := c.Transactor(ctx, k.ID) // fences earlier holders of the id
	if err != nil {
		return err
	}
	s, err := c.Subscribe(ctx, client.SubscribeOptions{Group: "clerks", Topics: []string{"transfers"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	if k.CreditsOutside {
		return bookOutside(ctx, c, t, s)
	}
	return book(ctx, t, s)
}

func book(ctx context.Context, t *client.Transactor, s *client.Subscription) error {
	for {
		err := t.Transact(ctx, func(tx *client.Tx) error {
			transfers, err := tx.Poll(ctx, s) // their offsets commit with tx
			for _, transfer := range transfers {
				tx.Produce("debits", client.Record{Value: transfer.Value})
				tx.Produce("credits", client.Record{Value: transfer.Value})
			}
			return err // nil commits
		})
		if err != nil && !client.IsTransient(err) {
			return err
		}
	}
}

func bookOutside(ctx context.Context, c *client.Client, t *client.Transactor, s *client.Subscription) error {
	for {
		err := t.Transact(ctx, func(tx *client.Tx) error {
			transfers, err := tx.Poll(ctx, s)
			if err != nil {
				return err
			}
			var credits []client.Record
			for _, transfer := range transfers {
				tx.Produce("debits", client.Record{Value: transfer.Value})
				credits = append(credits, client.Record{Value: transfer.Value})
			}
			_, err = c.ProduceAll(ctx, "credits", credits...)
			return err
		})
		if err != nil && !client.IsTransient(err) {
			return err
		}
	}
}
