//go:build unix

package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Runs follow one another while nodes crash, the command is killed, and tombstones expire. Transactions
// write the same records to a compacted topic and to a plain one, which is the reference for each backup.
func TestUnderFaults(t *testing.T) {
	compacted := map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "200", "delete.retention.ms": "100"}
	config := simtest.Config{
		Topics: []simtest.Topic{{Name: "compacted", Configs: compacted}, {Name: "plain"}},
		Faults: simtest.NodeFaults | simtest.Kill | simtest.CutOff | simtest.Slow, FaultTime: 15 * time.Second, Seeds: 4,
		FreezeLimit: 2 * time.Minute, // the folder is on a real disk
	}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		s := &series{Cluster: c, folder: t.TempDir(), pauses: prng.New(c.Seed()), changes: prng.New(^c.Seed())}
		c.Go("writer", s.write)
		c.Go("backup", s.repeat)
		c.Sleep(config.FaultTime)
		c.Stop("writer")
		c.Stop("backup")
		c.Settle()
		if err := s.backUp(c.Context(), c.Client()); err != nil {
			c.Fatal(err)
		}
		var all []client.Message
		for _, r := range c.Records("plain") {
			all = append(all, r.Record)
		}
		for n, held := range s.backups {
			if err := held.compare(all, n == len(s.backups)-1); err != nil {
				c.Fatalf("backup %d of %d: %v", n+1, len(s.backups), err)
			}
		}
	})
}

// series has the runs on one folder.
type series struct {
	*simtest.Cluster
	folder          string
	pauses, changes *prng.Stream
	// stamp is the timestamp of the last record. It identifies a record in both topics.
	stamp   api.Milliseconds
	backups []contents
}

// contents has the records of each topic of a complete backup.
type contents map[string][]client.Message

func (s *series) write(ctx context.Context, cl *client.Client) error {
	errAbort := errors.New("abort")
	transactor, err := cl.Transactor(ctx, "writer")
	for err == nil || errors.Is(err, errAbort) {
		time.Sleep(100 * time.Millisecond)
		err = transactor.Transact(ctx, func(tx *client.Tx) error {
			list := []client.Record{s.change(), s.change(), s.change()}
			tx.ProduceTo("plain", 0, list...)
			if _, err := tx.ProduceTo("compacted", 0, list...).Wait(ctx); err != nil || s.changes.Chance(3, 4) {
				return err
			}
			return errAbort
		})
	}
	return unlessEnded(ctx, err)
}

func (s *series) change() client.Record {
	s.stamp++
	return client.Record{Key: fmt.Append(nil, s.changes.Below(40)), Value: [][]byte{nil, {1}, {2}}[s.changes.Below(3)], Timestamp: s.stamp}
}

func (s *series) repeat(ctx context.Context, cl *client.Client) (err error) {
	for err == nil {
		select {
		case <-time.After(time.Duration(s.pauses.Below(4000)) * time.Millisecond):
		case <-ctx.Done():
		}
		err = s.backUp(ctx, slowReader{cl})
	}
	if _, ok := errors.AsType[*client.Error](err); !ok && ctx.Err() == nil {
		s.Fatalf("the cluster has answered, but: %v", err)
	}
	return unlessEnded(ctx, err)
}

func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// slowReader fetches in small steps, so that passes and faults happen in between.
type slowReader struct{ *client.Client }

func (r slowReader) FetchBatches(ctx context.Context, p client.TopicPartition, from api.Offset, _ int32) (client.Batches, error) {
	time.Sleep(40 * time.Millisecond)
	return r.Client.FetchBatches(ctx, p, from, 200)
}

func (s *series) backUp(ctx context.Context, from Cluster) error {
	if _, err := Run(ctx, from, s.folder, Options{}); err != nil {
		return err
	}
	b, err := backupdir.Open(s.folder)
	if err != nil {
		s.Fatal(err)
	}
	defer b.Close()
	held := contents{}
	for _, t := range b.Topics {
		add := func(at api.Offset, r batch.Record) {
			held[t.Name] = append(held[t.Name], client.Message{Offset: at, Record: r})
		}
		visit := func(data []byte) error { return batch.Visit(slices.Clone(data), batch.NewCodecs(), add) }
		if err := b.Read(t.Partitions[0], 0, visit); err != nil {
			s.Fatal(err)
		}
	}
	s.backups = append(s.backups, held)
	return nil
}

// compare checks that each topic is as it was at some moment. For the last backup, that is the end.
func (held contents) compare(all []client.Message, last bool) error {
	plain, got := held["plain"], table{}
	same := func(a, b client.Message) bool { return a.Offset == b.Offset && a.Timestamp == b.Timestamp }
	if !slices.EqualFunc(plain, all[:min(len(plain), len(all))], same) || last && len(plain) < len(all) {
		return fmt.Errorf("the plain topic has %v, want %v", plain, all)
	}
	for _, m := range held["compacted"] {
		got.apply(m)
	}
	want := table{}
	for ; len(all) > 0 && (last || !maps.Equal(got, want)); all = all[1:] {
		want.apply(all[0])
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the compacted topic has the keys %v, which the cluster did not have", got)
	}
	return nil
}

// table has the timestamp of each key's value.
type table map[string]api.Milliseconds

func (t table) apply(m client.Message) {
	if t[string(m.Key)] = m.Timestamp; m.Value == nil {
		delete(t, string(m.Key))
	}
}
