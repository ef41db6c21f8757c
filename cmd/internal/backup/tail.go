package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// A partition's tail reaches from the stable offset of the cut to its end. Transactions that have
// committed there are visible in other partitions, so the backup needs them too.

var errOvertaken = errors.New("the tail was compacted or deleted")

// copyTail copies the plain batches of the tail, and those whose commit marker is in it. It reads the
// tail twice, so that no batch waits in memory for its marker.
func (c *copier) copyTail(ctx context.Context) error {
	from := c.copied.End
	c.tailFrom, c.end = &from, api.Offset(c.source.bounds.End)
	uncommitted, err := c.findUncommitted(ctx, from)
	if err != nil {
		return err
	}
	skipping := map[api.ProducerID]bool{}
	return c.readTail(ctx, from, func(base api.Offset, data []byte) error {
		switch producer := batch.TransactorOf(data); {
		case batch.IsControl(data):
			delete(skipping, producer)
		case uncommitted[base] || skipping[producer]:
			skipping[producer] = true
		default:
			c.saveIfFull()
			batch.ClearTransactional(data)
			return c.add(data)
		}
		return nil
	})
}

// findUncommitted returns the first offset of each transaction that is aborted or open at the cut.
func (c *copier) findUncommitted(ctx context.Context, from api.Offset) (map[api.Offset]bool, error) {
	uncommitted, open := map[api.Offset]bool{}, map[api.ProducerID]api.Offset{}
	err := c.readTail(ctx, from, func(base api.Offset, data []byte) error {
		producer := batch.TransactorOf(data)
		switch first, isOpen := open[producer]; {
		case batch.IsControl(data):
			if marker, _ := batch.ParseMarker(data); isOpen && marker.Commit {
				delete(uncommitted, first)
			}
			delete(open, producer)
		case producer != 0 && !isOpen:
			open[producer], uncommitted[base] = base, true
		}
		return nil
	})
	c.source.open = slices.Sorted(maps.Keys(open))
	return uncommitted, err
}

// readTail visits the stored batches from an offset up to the end of the cut.
func (c *copier) readTail(ctx context.Context, from api.Offset, visit func(base api.Offset, data []byte) error) error {
	for from < c.end {
		got, err := c.run.cluster.FetchUncommitted(ctx, c.source.TopicPartition, from, fetchBytes)
		switch {
		case errors.Is(err, client.ErrOutOfRange), err == nil && from < api.Offset(got.Bounds.Clean):
			return errOvertaken
		case err != nil:
			return err
		case got.Next == from:
			return c.endsEarly(from)
		}
		for rest := got.Data; len(rest) > 0; {
			var data []byte
			data, rest, _ = batch.Next(rest) // after an error, Parse refuses the empty data
			info, err := batch.Parse(data)
			if err == nil && info.BaseOffset < c.end {
				err = visit(info.BaseOffset, data)
			}
			if err != nil {
				return fmt.Errorf("copy %v from offset %d: %w", c.source, from, err)
			}
		}
		from = got.Next
	}
	return nil
}

// dropTails removes the tails of an earlier cut. The topic becomes another copy, because a cluster that
// was restored with a tail cannot take the records that have been committed in its gaps since.
func dropTails(t *backupdir.Topic) {
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.Tail > 0 {
			p.End, p.Tail, t.Copy = p.End-p.Tail, 0, rand.Text()
			p.Files = slices.DeleteFunc(slices.Clone(p.Files), func(f backupdir.File) bool { return f.First >= p.End })
		}
	}
}
