// Package restore fills a cluster from a backup. It keeps no state: each partition knows which copy of a
// topic it was restored from, and how far. So any run continues an interrupted one.
//
// It never deletes a topic, lowers a committed offset, or changes a password.
package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// Options say what to restore. Both functions must be set.
type Options struct {
	// Topics limits the restore to some topics and their group offsets. Settings, group configs, users and ACLs are left out then.
	// A named topic that has other records gets its empty partitions filled.
	Topics []string
	// As is another name for the only one of Topics. Group offsets are left out then.
	As string
	// Run selects an earlier run that the folder keeps. Nil means the newest that has all of Topics.
	Run *int
	// Replicas is the replication factor. 0 means the backup's, as far as the cluster has nodes.
	Replicas int32
	// Note gets remarks for the operator, such as where the cluster differs from the backup.
	Note func(text string)
	// Progress is called after each step that writes records.
	Progress func(Summary)
}

// Summary says what a run has done. Scripts rely on its JSON form.
type Summary struct {
	// Topics and Partitions count all that are selected. Finished counts the complete partitions.
	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	Finished   int `json:"-"`
	// The other fields count only what this run has written.
	Records int64 `json:"written_records"`
	Bytes   int64 `json:"written_bytes"`
	Groups  int   `json:"set_groups"`
	Users   int   `json:"added_users"`
	ACLs    int   `json:"added_acls"`
	// Time is that of the restored run.
	Time time.Time `json:"-"`
	// Incomplete says where the cluster does not have one whole moment of the source.
	Incomplete []backupdir.Shortfall `json:"incomplete,omitempty"`
}

// run is one attempt to restore a backup.
type run struct {
	Options
	client *client.Client
	backup *backupdir.Backup
	// topics are the selected ones, sorted by name.
	topics []*topic
	// settings are the cluster's, from adoptSettings on.
	settings []*api.Setting
	level    api.Level
	sum      Summary
}

// Run restores a backup. It changes nothing unless the backup is intact, and the cluster can take it.
// What it has to leave out is no error, but is listed in Summary.Incomplete.
func Run(ctx context.Context, cl *client.Client, b *backupdir.Backup, o Options) (Summary, error) {
	r := &run{Options: o, client: cl, backup: b}
	if err := r.check(ctx); err != nil {
		return r.sum, fmt.Errorf("%w\nnothing was changed", err)
	}
	// Users come last, so that applications cannot log in before their records and offsets are there.
	for _, step := range []func(context.Context) error{r.adoptSettings, r.prepareTopics, r.writeRecords, r.alignStarts, r.addGroupConfigs, r.commitOffsets, r.addQuotas, r.addAccess, r.removeMarks} {
		if err := step(ctx); err != nil {
			return r.sum, fmt.Errorf("%w\nthe restore is incomplete; the same command continues it", err)
		}
	}
	return r.sum, nil
}

// check finds the reasons not to begin. Reading the backup comes last, because it takes longest.
func (r *run) check(ctx context.Context) error {
	if err := r.selectRun(); err != nil {
		return err
	}
	selected, err := r.selectTopics()
	if err != nil {
		return err
	}
	cluster, err := r.client.Metadata(ctx)
	if err != nil {
		return err
	}
	if r.level = api.Level(cluster.Level); r.level < api.OperationsLevel {
		return fmt.Errorf("a restore needs cluster level %d, and the cluster has %d; upgrade all nodes (see 'reprise cluster status')", api.OperationsLevel, cluster.Level)
	}
	if _, err := r.client.ExportUsers(ctx); err != nil { // only a super user gets past this
		return err
	}
	if err := r.planTopics(ctx, selected, cluster); err != nil {
		return err
	}
	r.notef("verifying the backup")
	return r.backup.Verify(ctx, selected)
}

// selectRun points r.backup at the run to restore.
func (r *run) selectRun() error {
	fits := func(m *backupdir.Manifest) bool {
		if r.Run != nil {
			return m.Run == *r.Run
		}
		return !slices.ContainsFunc(r.Topics, func(name string) bool { return m.Topic(name) == nil })
	}
	b := *r.backup
	switch i := slices.IndexFunc(b.Earlier, func(e backupdir.Earlier) bool { return fits(&e.Manifest) }); {
	case i >= 0 && !fits(b.Manifest):
		b.Manifest = &b.Earlier[i].Manifest
		r.notef("restoring what the folder keeps of run %d", b.Run)
	case r.Run != nil && !fits(b.Manifest):
		return fmt.Errorf("the folder keeps nothing of run %d; 'reprise backup --verify' lists its runs", *r.Run)
	case len(b.Earlier) > 0:
		r.notef("the folder also keeps earlier runs; 'reprise backup --verify' lists them, and --run restores one")
	}
	newest := b.Manifest == r.backup.Manifest // an earlier run may have shortfalls of topics that are not kept
	earlier := r.backup.Earlier
	r.backup, r.sum.Time = &b, b.Time
	if r.Run == nil {
		r.reportEmptied(earlier)
	}
	for _, s := range b.Incomplete {
		if s.Topic == "" || (newest || b.Topic(s.Topic) != nil) && (len(r.Topics) == 0 || slices.Contains(r.Topics, s.Topic)) {
			r.lacks(s.Topic, "in the backup, %s", s.Reason)
		}
	}
	return nil
}

// reportEmptied reports the named topics that are empty in this run, while an earlier one has records.
func (r *run) reportEmptied(earlier []backupdir.Earlier) {
	hasRecords := func(t *backupdir.Topic) bool {
		return t != nil && slices.ContainsFunc(t.Partitions, func(p backupdir.Partition) bool { return len(p.Files) > 0 })
	}
	for _, name := range r.Topics {
		i := slices.IndexFunc(earlier, func(e backupdir.Earlier) bool { return hasRecords(e.Topic(name)) })
		if i >= 0 && !hasRecords(r.backup.Topic(name)) {
			r.lacks(name, "topic %q is empty in run %d; --run %d has an earlier copy", name, r.backup.Run, earlier[i].Run)
		}
	}
}

func (r *run) lacks(topic, format string, args ...any) {
	r.sum.Incomplete = append(r.sum.Incomplete, backupdir.Shortfall{Topic: topic, Reason: fmt.Sprintf(format, args...)})
}

func (r *run) selectTopics() (selected []backupdir.Topic, err error) {
	if len(r.Topics) == 0 {
		return r.backup.Topics, nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.Topics))) {
		t := r.backup.Topic(name)
		if t == nil {
			return nil, fmt.Errorf("the backup has no topic %q in run %d", name, r.backup.Run)
		}
		selected = append(selected, *t)
	}
	return selected, nil
}

func (r *run) notef(format string, args ...any) { r.Note(fmt.Sprintf(format, args...)) }

// maxFindings bounds the topics or groups that one error names.
const maxFindings = 10

func joinFirst(found []error) error {
	if more := len(found) - maxFindings; more > 0 {
		found = append(found[:maxFindings], fmt.Errorf("and %d more", more))
	}
	return errors.Join(found...)
}
