package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

const (
	// A pause lasts only while the cut is read. Its limit doubles with each attempt, from firstPause to lastPause.
	firstPause, lastPause = time.Second, 3 * time.Second
	// pauseGap lets producers commit between two attempts.
	pauseGap = 200 * time.Millisecond
)

var errBusy = errors.New("transactions were ending")

// takeCut returns a cut during which no transaction has become visible, or else a torn one.
func (r *run) takeCut(ctx context.Context, earlier *backupdir.Manifest) (*cut, error) {
	// The first cut also finds the leaders and the partitions that are down, so no pause waits for those.
	first, err := r.cutUnpaused(ctx, earlier)
	if err != nil || first.torn == nil {
		return first, err
	}
	r.rememberDown(first.sources)
	for began, limit := time.Now(), firstPause; ; limit = min(2*limit, lastPause) {
		c, err := r.cutPaused(ctx, earlier, limit)
		switch {
		case err == nil:
			c.transactions = first.transactions
			return c, nil
		case ctx.Err() != nil:
			return nil, err
		case errors.Is(err, &client.Error{Code: api.Code_INVALID_REQUEST}):
			first.torn = fmt.Errorf("a node's release is too old; upgrade all nodes, or stop the transactional producers (%w)", err)
			return first, nil
		case time.Since(began) >= r.TransactionWait, len(r.down) > 0: // a commit may be stuck at a partition that is down
			first.torn = fmt.Errorf("see 'reprise cluster status', or raise --transaction-wait (%w)", err)
			return first, nil
		}
		time.Sleep(pauseGap)
	}
}

// cutUnpaused reads a cut between two lists of the transactions. It is torn unless they show no progress.
func (r *run) cutUnpaused(ctx context.Context, earlier *backupdir.Manifest) (*cut, error) {
	before, errs := askShards(ctx, r, r.cluster.ListShardTransactions)
	r.rememberShards(errs)
	groups, errs := askShards(ctx, r, r.readGroups)
	r.rememberShards(errs)
	c, err := r.readCut(ctx, groups, earlier)
	if err != nil {
		return nil, err
	}
	c.transactions, errs = askShards(ctx, r, r.cluster.ListShardTransactions)
	if c.torn = cmp.Or(errs...); c.torn == nil && !slices.EqualFunc(before, c.transactions, stoodStill) {
		c.torn = errBusy
	}
	return c, nil
}

func stoodStill(a, b *api.TransactionInfo) bool {
	return a.ProducerId == b.ProducerId && a.Epoch == b.Epoch && a.Number == b.Number && a.State == b.State &&
		a.State != transaction.PrepareCommit.String()
}

// cutPaused reads a cut while the coordinators that are up hold back their commits.
func (r *run) cutPaused(ctx context.Context, earlier *backupdir.Manifest, limit time.Duration) (c *cut, err error) {
	// A deadline would make the client fail a partition just before the context ends.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(limit, func() { cancel(fmt.Errorf("the cut took more than %v", limit)) }).Stop()
	resumes := make([]func(context.Context) error, len(r.shardErrors))
	defer func() {
		errs := r.atOnce(func(shard int32) error {
			if resumes[shard] == nil {
				return nil
			}
			return resumes[shard](ctx)
		})
		err = cmp.Or(context.Cause(ctx), err, cmp.Or(errs...))
	}()
	errs := r.atOnce(func(shard int32) (err error) {
		resumes[shard], err = r.cluster.PauseCommits(ctx, shard, limit)
		return err
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	groups, errs := askShards(ctx, r, r.readGroups)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return r.readCut(ctx, groups, earlier)
}
