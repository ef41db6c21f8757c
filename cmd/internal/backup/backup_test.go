//go:build unix

package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

func outage() error { return errors.New("outage") }

func TestRunsCopyOnlyWhatIsNew(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "b=1")
	f.before[1] = outage
	f.wantFailure("outage")
	f.before[1] = func() error { f.produce("c=1"); return nil }
	first := f.wantRun(1, "t[0,2) 0:a=1 1:b=1")
	f.must(f.AddPartitions(t.Context(), "t", 2))
	f.wantRun(1, "t[0,3) 0:a=1 1:b=1 2:c=1 t[0,0)")
	if last := f.wantRun(0, "t[0,3) 0:a=1 1:b=1 2:c=1 t[0,0)"); last.Topics[0].Copy != first.Topics[0].Copy {
		t.Error("the copy has a new id")
	}
}

func TestGroupConfigsAreCopied(t *testing.T) {
	f := newFixture(t)
	f.must(f.AlterGroupConfigs(t.Context(), "g", client.GroupChange{Set: map[string]string{"share.delivery.count.limit": "3"}}))
	if m := f.wantRun(0, "t[0,0)"); m.GroupConfigs["g"]["share.delivery.count.limit"] != "3" {
		t.Errorf("the backup has %v", m.GroupConfigs)
	}
}

func TestSettingsAndQuotasAreCopied(t *testing.T) {
	f := newFixture(t)
	f.must(f.AlterSettings(t.Context(), client.SettingsChange{Set: map[string]string{"log.retention.hours": "9"}}))
	f.must(f.AlterQuotas(t.Context(), &client.Quota{User: "a", ProducerByteRate: new(int64(7))}))
	if m := f.wantRun(0, "t[0,0)"); m.Settings["log.retention.hours"] != "9" || len(m.Quotas) != 1 || m.Quotas[0].GetProducerByteRate() != 7 {
		t.Errorf("the backup has the settings %v and the quotas %v", m.Settings, m.Quotas)
	}
}

func TestSmallFilesAreMerged(t *testing.T) {
	f, want := newFixture(t), ""
	for n := range maxSmallFiles + 2 {
		f.produce("a=1")
		want += fmt.Sprintf(" %d:a=1", n)
		f.wantRun(1, fmt.Sprintf("t[0,%d)%s", n+1, want))
	}
	if files, _ := os.ReadDir(filepath.Join(f.folder, "records")); len(files) != 2 {
		t.Errorf("the files are %v", files)
	}
}

func TestDeletedRecords(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1 b=1", "c=1")
	f.must(f.deleteBelow(1))
	f.wantRun(2, "t[1,3) 1:b=1 2:c=1")
	f.must(f.deleteBelow(2))
	f.wantRun(0, "t[2,3) 2:c=1")
	f.produce("d=1", "e=1", "f=1", "g=1")
	f.must(f.deleteBelow(4))
	f.before[5] = func() error { return f.deleteBelow(6) }
	f.wantRun(2, "t[6,7) 6:g=1")
	f.wantNote("offsets 3 to 3 were deleted")
	f.wantNote("offsets 5 to 5 were deleted")
	f.produce("h=1")
	f.before[7] = func() error { f.produce("i=1"); return f.deleteBelow(9) }
	f.wantRun(0, "t[9,9)")
}

func TestRecreatedAndDeletedTopics(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	f.wantRun(1, "t[0,1) 0:a=1")
	f.must(f.recreate())
	f.produce("a=2", "b=2")
	f.before[1] = outage
	f.wantFailure("outage")
	f.wantHeld("t[0,1) 0:a=1")
	f.before[1] = func() error { f.must(f.recreate()); f.produce("a=3", "b=3"); return nil }
	f.wantRun(2, "t[0,2) 0:a=3 1:b=3")
	f.wantNote("created again")
	f.produce("c=3")
	f.before[2] = func() error { return f.DeleteTopic(t.Context(), "t") }
	f.wantRun(0, "")
	f.wantNote(`"t" no longer exists`)
}

func TestSelectionOnlyGrows(t *testing.T) {
	f := newFixture(t)
	f.must(f.CreateTopic(t.Context(), "T", client.TopicOptions{Partitions: 1}))
	f.options.Topics = []string{"typo"}
	f.wantFailure(`no topic "typo"`)
	f.options.Topics = []string{"t"}
	f.wantRun(0, "t[0,0)")
	f.options.Topics = []string{"T"}
	f.wantFailure(`has topic "t"`)
	f.options.Topics = nil
	f.wantRun(0, "T[0,0) t[0,0)")
}

func TestCopiedTombstonesMayExpire(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "b=1")
	f.wantRun(2, "t[0,2) 0:a=1 1:b=1")
	f.produce("a=2", "a", "c=1")
	f.must(f.compact("86400000", "1:b=1 3:a 4:c=1"))
	f.wantRun(2, "t[0,5) 0:a=1 1:b=1 3:a 4:c=1")
	f.must(f.compact("0", "1:b=1 4:c=1"))
	f.produce("d=1")
	f.wantRun(1, "t[0,6) 0:a=1 1:b=1 3:a 4:c=1 5:d=1")
}

func TestTombstoneExpiresBetweenRuns(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "b=1")
	first := f.wantRun(2, "t[0,2) 0:a=1 1:b=1")
	f.produce("a", "c=1")
	f.must(f.compact("0", "1:b=1 3:c=1"))
	if second := f.wantRun(2, "t[0,4) 1:b=1 3:c=1"); second.Topics[0].Copy == first.Topics[0].Copy {
		t.Error("the copy has kept its id")
	}
	f.wantNote("copied anew")
}

func TestTombstoneExpiresDuringARun(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "a", "b=1")
	f.before[1] = func() error { return f.compact("0", "2:b=1") }
	f.wantRun(2, "t[0,3) 2:b=1")
}

func TestTombstoneExpiresDuringTheFirstRead(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "a", "b=1")
	f.duringRead = func() { f.must(f.compact("0", "2:b=1")) }
	f.wantRun(1, "t[0,3) 2:b=1")
}

func TestKeyIsReplacedBeyondTheCut(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "b=1")
	f.before[1] = func() error { f.produce("b=2"); return f.compact("0", "0:a=1 2:b=2") }
	f.wantRun(2, "t[0,3) 0:a=1 2:b=2")
}

func TestOpenTransaction(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	endLong := f.begin("long", "long=1")
	f.begin("short", "aborted=1")(outage())
	f.begin("short", "b=1")(nil)
	f.produce("c=1")
	f.before[0] = func() error { endLong(nil); return nil } // after the cut
	first := f.wantRun(3, "t[0,7) 0:a=1 4:b=1 6:c=1")
	second := f.wantRun(3, "t[0,8) 0:a=1 1:long=1 4:b=1 6:c=1")
	if first.Incomplete != nil || first.Version() != 2 || second.Version() != 1 || first.Topics[0].Copy == second.Topics[0].Copy {
		t.Errorf("the runs are %+v and %+v", first.Manifest, second.Manifest)
	}
}

func TestReleaseThatCannotPause(t *testing.T) {
	f := newFixture(t)
	f.pauseError = &client.Error{Code: api.Code_INVALID_REQUEST}
	f.produce("a=1")
	end := f.begin("id", "b=1")
	f.afterBounds = sync.OnceFunc(func() { end(nil) })
	f.wantShortfall(f.wantRun(1, "t[0,1) 0:a=1"), "upgrade all nodes")
	if r := f.wantRun(1, "t[0,3) 0:a=1 1:b=1"); r.Incomplete != nil {
		t.Errorf("no transaction has ended, but: %v", r.Incomplete)
	}
}

func TestOutagesCostOnlyWhatIsDown(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	p := &api.GroupPartition{Topic: "t", TopicId: uint64(f.wantRun(1, "t[0,1) 0:a=1").Topics[0].ID)}
	f.must(f.ImportOffsets(t.Context(), "g", []*api.GroupOffset{{Partition: p, Offset: 1}}))
	f.must(f.CreateTopic(t.Context(), "u", client.TopicOptions{Partitions: 1}))
	f.produce("b=1")
	f.before[1] = func() error { return client.ErrTimedOut }
	f.wantShortfall(f.wantRun(0, "t[0,1) 0:a=1 u[0,0)"), "saved only below offset 1")
	f.listError = client.ErrTimedOut
	r := f.wantRun(1, "t[0,2) 0:a=1 1:b=1 u[0,0)")
	if f.wantShortfall(r, "a coordinator is down"); len(r.Groups) != 1 {
		t.Errorf("the groups are %v", r.Groups)
	}
	f.wantKept("1:t")
	f.listError = nil
	f.wantRun(0, "t[0,2) 0:a=1 1:b=1 u[0,0)")
	f.wantKept("")
}

func TestLostTopicsAreKept(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted, f.options.Topics = time.Hour, []string{"t"}
	f.produce("a=1")
	f.wantRun(1, "t[0,1) 0:a=1")
	f.must(f.deleteBelow(1))
	f.produce("b=1")
	f.wantRun(1, "t[1,2) 1:b=1")
	f.must(f.recreate())
	f.produce("c=1")
	f.wantRun(1, "t[0,1) 0:c=1")
	f.must(f.DeleteTopic(t.Context(), "t"))
	f.wantShortfall(f.wantRun(0, ""), "no longer exists")
	f.options.Topics = nil
	f.wantRun(0, "")
	f.wantKept("3:t 2:t 1:t")
	f.options.KeepDeleted = 0
	f.wantRun(0, "")
	if files, _ := os.ReadDir(filepath.Join(f.folder, "records")); len(files) != 0 {
		t.Errorf("the files are %v", files)
	}
}

func TestCopyOfATableStaysWithinItsSizeLimit(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1", "b=1", "b=2", "b=3", "b=4")
	f.wantRun(5, "t[0,5) 0:a=1 1:b=1 2:b=2 3:b=3 4:b=4")
	f.must(f.compact("0", "0:a=1 4:b=4"))
	f.must(f.AlterTopic(t.Context(), "t", client.TopicChange{Set: map[string]string{"cleanup.policy": "compact,delete", "retention.bytes": "500"}}))
	f.wantRun(2, "t[0,5) 0:a=1 4:b=4")
}

func TestReplicasAreThoseIntended(t *testing.T) {
	for n, info := range []*api.TopicInfo{
		{Partitions: []*api.PartitionInfo{{Replicas: []*api.ReplicaInfo{{}, {}, {Removing: true}, {Adding: true}}}}},
		{Partitions: []*api.PartitionInfo{{Replicas: []*api.ReplicaInfo{{}}, LostReplicas: 2}}},
		{Partitions: []*api.PartitionInfo{{Replicas: []*api.ReplicaInfo{{}}}}, Configs: []*api.TopicConfig{{Name: "replication.factor", Value: "3"}}},
	} {
		if got := newTopic(info).Replicas; got != 3 {
			t.Errorf("topic %d has %d replicas, want 3", n, got)
		}
	}
}

func TestGroupOffsets(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	id := f.wantRun(1, "t[0,1) 0:a=1").Topics[0].ID
	commit := func(offset int64) {
		p := &api.GroupPartition{Topic: "t", TopicId: uint64(id)}
		f.must(f.ImportOffsets(t.Context(), "g", []*api.GroupOffset{{Partition: p, Offset: offset, Metadata: "m"}}))
	}
	commit(0)
	f.afterBounds = func() { commit(99) }
	// The first run has read the offset before the end. The second one clamps it.
	for want := range api.Offset(2) {
		got := f.wantRun(0, "t[0,1) 0:a=1").Groups
		if len(got) != 1 || !reflect.DeepEqual(got[0].Offsets, []backupdir.Offset{{Topic: "t", Offset: want, Metadata: "m"}}) {
			t.Errorf("the groups are %v, want offset %d", got, want)
		}
	}
}

func TestDamagedFilesAreCopiedAnew(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	r := f.wantRun(1, "t[0,1) 0:a=1")
	f.must(os.WriteFile(filepath.Join(f.folder, "records/00000001.batches"), make([]byte, r.Bytes), 0o600))
	f.wantRun(1, "t[0,1) 0:a=1")
	f.wantNote("00000001.batches")
	f.must(os.Remove(filepath.Join(f.folder, "records/00000002.batches")))
	f.options.Quick = true
	f.wantRun(1, "t[0,1) 0:a=1")
}

func TestBackupThatIsAheadOfItsClusterStays(t *testing.T) {
	f := newFixture(t)
	m := f.wantRun(0, "t[0,0)").Manifest
	m.Topics[0].Partitions[0].End = 5
	w, err := backupdir.OpenWriter(f.folder, m.Cluster)
	f.must(err)
	f.must(w.Commit(m))
	w.Close()
	f.wantShortfall(f.wantRun(0, "t[0,5)"), "keep this backup")
}

func TestSparseBatchesNeedVersion2(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1 b=1 b=2")
	f.must(f.compact("0", "0:a=1 2:b=2"))
	if got := f.wantRun(2, "t[0,3) 0:a=1 2:b=2").Version(); got != 2 {
		t.Errorf("the backup has version %d", got)
	}
}

func TestRecoveredPartitionIsCopiedAnew(t *testing.T) {
	f := newFixture(t)
	f.produce("a=1")
	f.wantRun(1, "t[0,1) 0:a=1")
	f.options.KeepDeleted, f.recoveryTerm = time.Hour, 100_001
	f.wantRun(1, "t[0,1) 0:a=1")
	f.wantRun(0, "t[0,1) 0:a=1")
	f.wantKept("1:t")
}

func TestCopyDoesNotExpireDuringItsRestore(t *testing.T) {
	f := newFixture(t)
	f.options.KeepDeleted = time.Hour
	f.produce("a=1")
	f.wantRun(1, "t[0,1) 0:a=1")
	f.must(f.recreate())
	id := f.wantRun(0, "t[0,0)").Topics[0].ID
	f.must(f.ImportOffsets(t.Context(), api.RestoreGroup(id), []*api.GroupOffset{{Partition: &api.GroupPartition{Topic: "t", TopicId: uint64(id)}}}))
	f.options.KeepDeleted, f.options.Topics = 0, []string{"t"}
	f.wantShortfall(f.wantRun(0, ""), "restore is unfinished")
	f.wantKept("2:t 1:t")
	f.must(f.DeleteGroup(t.Context(), api.RestoreGroup(id)))
	f.wantRun(0, "t[0,0)")
	f.wantKept("")
}
