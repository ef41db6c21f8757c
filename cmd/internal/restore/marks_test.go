//go:build unix

package restore

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/cmd/internal/backup"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// backUp keeps no deleted topics.
func backUp(t *testing.T, from backup.Cluster, folder string) backup.Result {
	result, err := backup.Run(t.Context(), from, folder, backup.Options{})
	check(t, err)
	return result
}

func withBackup(t *testing.T, folder string, use func(*backupdir.Backup)) {
	b, err := backupdir.Open(folder)
	check(t, err)
	defer b.Close()
	use(b)
}

// interrupt stops a restore of topic b after its first range.
func (x target) interrupt(b *backupdir.Backup) {
	ctx, cancel := context.WithCancel(x.t.Context())
	defer cancel()
	o := quiet()
	o.Topics, o.Progress = []string{"b"}, func(Summary) { cancel() }
	if _, err := Run(ctx, x.Client, b, o); err == nil {
		x.t.Error("the restore has finished")
	}
}

func wantLeftOut(t *testing.T, r backup.Result) {
	t.Helper()
	if r.Topic("b") != nil || r.Groups != nil || len(r.Incomplete) != 1 || !strings.Contains(r.Incomplete[0].Reason, "restore is unfinished") {
		t.Fatalf("the backup has %d topics and the groups %v, and lacks %v", len(r.Topics), r.Groups, r.Incomplete)
	}
}

func TestBackupOfAHalfRestoredTopic(t *testing.T) {
	x, folder, l := newTarget(t), t.TempDir(), drawLog(t, prng.New(2), 300)
	x.restores(save(t, t.TempDir(), twoTopics(), l), quiet())
	backUp(t, x, folder)
	check(t, x.DeleteTopic(t.Context(), "b"))
	withBackup(t, folder, x.interrupt)
	for range 2 {
		wantLeftOut(t, backUp(t, x, folder))
	}
	withBackup(t, folder, func(b *backupdir.Backup) {
		o := quiet()
		x.wantShortfall(newTarget(t).restores(b, o), `topic "b" is left out`)
		o.Topics = []string{"b"}
		if sum := x.restores(b, o, "run 1"); sum.Incomplete != nil || sum.Records == 0 {
			t.Errorf("the continued restore gives %+v", sum)
		}
	})
	check(t, l.compare(t.Context(), x.Client, "b", 0))
	if r := backUp(t, x, folder); r.Incomplete != nil || r.Groups != nil || r.Topic("b").Partitions[0].End != l.end {
		t.Errorf("after the restore, the backup is %+v", r.Manifest)
	}
}

// duringCut acts when a backup has read the groups, and before it reads the ends.
type duringCut struct {
	target
	act func()
}

func (c duringCut) Bounds(ctx context.Context, p client.TopicPartition) (*api.LogBounds, error) {
	c.act()
	return c.target.Bounds(ctx, p)
}

func TestRestoreBeginsOrEndsDuringTheCut(t *testing.T) {
	x, b := newTarget(t), save(t, t.TempDir(), twoTopics(), drawLog(t, prng.New(2), 300))
	check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: 1}))
	for _, act := range []func(){func() { x.interrupt(b) }, func() { x.restores(b, quiet()) }} {
		wantLeftOut(t, backUp(t, duringCut{x, sync.OnceFunc(act)}, t.TempDir()))
	}
}

func TestBackupHasTheIntendedSizeLimit(t *testing.T) {
	x, configs := newTarget(t), map[string]string{"cleanup.policy": "compact,delete", sizeConfig: "1000"}
	m := backupdir.Manifest{Topics: []backupdir.Topic{{Name: "t", Replicas: 1, Configs: configs}}}
	x.wantShortfall(x.restores(save(t, t.TempDir(), m, drawLog(t, prng.New(1), 100)), quiet()), "lacks its retention.bytes")
	for n, want := range []string{"1000", "-1", "1000000000000000000", "9223372036854775807"} {
		if n > 0 {
			check(t, x.AlterTopic(t.Context(), "t", client.TopicChange{Set: map[string]string{sizeConfig: want}}))
		}
		if got := backUp(t, x, t.TempDir()).Topic("t").Configs[sizeConfig]; got != want {
			t.Errorf("the backup has the limit %s, want %s", got, want)
		}
	}
}
