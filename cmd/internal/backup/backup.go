// Package backup copies a running cluster into a folder of package backupdir. It changes nothing that
// the cluster stores.
//
// A run first takes a cut: the groups' offsets, then the topics, then the end of each partition. In this
// order, what a consumer has read or written before its commit is below the ends. No transaction becomes
// visible meanwhile (moment.go). Then the run copies what was committed at the cut, from where the folder
// ends. It does not matter whether that earlier copy is from a finished run or an interrupted one.
package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// Cluster is what a run needs of a *client.Client.
type Cluster interface {
	catalog
	logs
	coordinators
}

type coordinators interface {
	ListShardTransactions(context.Context, int32) ([]*api.TransactionInfo, error)
	PauseCommits(context.Context, int32, time.Duration) (func(context.Context) error, error)
}

type catalog interface {
	ExportUsers(context.Context) ([]*api.UserInfo, error)
	DescribeQuotas(context.Context) ([]*api.Quota, error)
	GroupConfigs(context.Context, string) ([]*api.GroupConfigs, []*api.TopicConfig, error)
	DescribeAcls(context.Context, *api.Acl) ([]*api.Acl, error)
	Metadata(context.Context, ...string) (*api.MetadataResponse, error)
	ListShardGroups(context.Context, int32) ([]*api.GroupSummary, error)
	DescribeGroup(context.Context, string) (*api.DescribeGroupResponse, error)
	ShareOffsets(context.Context, string, ...*api.GroupPartition) ([]*api.GroupOffset, error)
}

type logs interface {
	Bounds(context.Context, client.TopicPartition) (*api.LogBounds, error)
	ExportShare(context.Context, client.TopicPartition, string) (*api.ShareInfo, error)
	FetchBatches(context.Context, client.TopicPartition, api.Offset, int32) (client.Batches, error)
	FetchUncommitted(context.Context, client.TopicPartition, api.Offset, int32) (client.Batches, error)
}

// Options configure a run. The zero value copies all topics.
type Options struct {
	// Topics are the topics to copy; none means all.
	Topics []string
	// Quick checks only the sizes of the files that earlier runs have written.
	Quick bool
	// TransactionWait is how long a cut is repeated while the coordinators fail to pause.
	TransactionWait time.Duration
	// KeepDeleted is how long the folder keeps a topic after a run has found that it has lost records.
	KeepDeleted time.Duration
	// Note, if set, is told of all that is left out, removed or copied anew. Calls never overlap.
	Note func(string)
}

// Result describes a backup, and what the run has fetched for it. The backup may be Incomplete.
type Result struct {
	*backupdir.Manifest
	Records, Bytes int64
}

const (
	// copiers is how many partitions are read at a time. Each holds one answer in memory.
	copiers = 4
	// askers is how many small requests are in flight.
	askers = 256
	// maxCuts bounds how often a run takes a new cut because a topic was deleted or compacted under it.
	maxCuts = 10
)

type run struct {
	Options
	cluster        Cluster
	folder         *backupdir.Writer
	records, bytes atomic.Int64
	noting         sync.Mutex
	// down has the partitions that have failed, and shardErrors the failure of each coordinator, or nil. The run
	// does not wait for them again.
	down        map[client.TopicPartition]error
	shardErrors []error
	// restoring has the topics that the latest cut leaves out, each with the group that marks it.
	restoring map[string]string
}

// Run brings the backup in a folder up to date. After an error the folder still has its last
// backup, and the next run goes on with what this one has copied.
func Run(ctx context.Context, cluster Cluster, folder string, options Options) (Result, error) {
	r := &run{Options: options, cluster: cluster, down: map[client.TopicPartition]error{}}
	// This comes first because it takes a super user. Others would be shown only some of the topics.
	users, acls, err := r.readAccess(ctx)
	if err != nil {
		return Result{}, err
	}
	metadata, err := r.readMetadata(ctx)
	if err != nil {
		return Result{}, err
	}
	if r.folder, err = backupdir.OpenWriter(folder, metadata.ClusterId); err != nil {
		return Result{}, err
	}
	defer r.folder.Close()
	if err := r.checkSelection(metadata); err != nil {
		return Result{}, err
	}
	if err := r.forgetDamaged(ctx); err != nil {
		return Result{}, err
	}
	m, err := r.copyTopics(ctx)
	if err != nil {
		return Result{}, err
	}
	m.Run, m.Users, m.ACLs = r.folder.Complete.Run+1, users, acls
	if m.GroupConfigs, err = r.readGroupConfigs(ctx, api.Level(metadata.Level)); err != nil {
		return Result{}, err
	}
	if api.Level(metadata.Level) >= api.SettingsLevel {
		if m.Quotas, err = cluster.DescribeQuotas(ctx); err != nil {
			return Result{}, err
		}
	}
	dateFiles(m, r.folder.Complete)
	r.keepEarlier(m)
	if err := r.folder.Commit(m); err != nil {
		return Result{}, err
	}
	return Result{Manifest: m, Records: r.records.Load(), Bytes: r.bytes.Load()}, nil
}

// copyTopics returns a manifest with topics and groups, all of whose files are finished.
func (r *run) copyTopics(ctx context.Context) (*backupdir.Manifest, error) {
	shards, err := r.cluster.Metadata(ctx, api.GroupsTopic)
	if err != nil {
		return nil, err
	}
	r.shardErrors = make([]error, len(shards.Topics[0].Partitions))
	m := r.folder.Latest
	for cuts := 1; ; cuts++ {
		shares, err := r.readShares(ctx)
		if err != nil {
			return nil, err
		}
		c, err := r.takeCut(ctx, m)
		if err != nil {
			return nil, err
		}
		c.groups = append(c.groups, shares...)
		r.leaveOutRestoring(ctx, c)
		if err := r.copyCut(ctx, c); err != nil {
			return nil, err
		}
		m = c.manifest
		r.rememberDown(c.sources)
		// A deleted topic may have been created again. Each further cut has less to copy, so it outruns compaction.
		if cuts == maxCuts || !slices.ContainsFunc(c.sources, func(s *source) bool { return s.gone || s.overtaken }) {
			r.finish(c)
			return m, nil
		}
	}
}

func (r *run) copyCut(ctx context.Context, c *cut) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := startSaver(r.folder, c.manifest, cancel)
	return s.close(each(ctx, copiers, c.sources, func(ctx context.Context, from *source) error {
		return from.try(ctx, func() error { return r.copyPartition(ctx, from, s) })
	}))
}

// forgetDamaged empties the partitions that have a damaged file, so that the run copies them anew.
func (r *run) forgetDamaged(ctx context.Context) error {
	m := r.folder.Latest
	var changing sync.Mutex
	return each(ctx, copiers, sourcesOf(m), func(ctx context.Context, s *source) error {
		err := r.checkFiles(ctx, s.held)
		if !errors.Is(err, backupdir.ErrDamaged) {
			return err
		}
		r.note("%v is copied anew, because %v", s, err)
		changing.Lock()
		defer changing.Unlock()
		progress{source: s, anew: true}.applyTo(m)
		return nil
	})
}

func (r *run) checkFiles(ctx context.Context, p backupdir.Partition) error {
	if !r.Quick {
		return r.folder.Read(p, 0, func([]byte) error { return ctx.Err() })
	}
	for _, f := range p.Files {
		if err := r.folder.CheckSize(f); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) note(format string, args ...any) {
	if r.Note != nil {
		r.noting.Lock()
		defer r.noting.Unlock()
		r.Note(fmt.Sprintf(format, args...))
	}
}

// each calls do for the items, with several workers. The first error cancels the other calls.
func each[T any](ctx context.Context, workers int, items []T, do func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var taken atomic.Int64
	work := func() {
		for n := int(taken.Add(1)); n <= len(items) && ctx.Err() == nil; n = int(taken.Add(1)) {
			if err := do(ctx, items[n-1]); err != nil {
				cancel(err)
			}
		}
	}
	var all sync.WaitGroup
	for range workers {
		all.Go(work)
	}
	all.Wait()
	return context.Cause(ctx)
}
