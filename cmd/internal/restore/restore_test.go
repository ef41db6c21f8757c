package restore

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// target is one real node, and a client of its super user.
type target struct {
	*client.Client
	t       *testing.T
	cluster *embed.Cluster
}

func newTarget(t *testing.T) target {
	return target{t: t, cluster: embed.Run(t, embed.Config{Nodes: 1, SuperUser: "admin", Password: "new password"})}.as("admin", "new password")
}

func (x target) as(user, password string) target {
	cl, err := client.New(client.Config{Bootstrap: x.cluster.Bootstrap(), User: user, Password: password})
	check(x.t, err)
	x.t.Cleanup(func() { _ = cl.Close(x.t.Context()) })
	x.Client = cl
	return x
}

// restores expects a run to succeed, and its notes to have some words.
func (x target) restores(b *backupdir.Backup, o Options, words ...string) Summary {
	x.t.Helper()
	var notes strings.Builder
	o.Note = func(text string) { notes.WriteString(text + "\n") }
	sum, err := Run(x.t.Context(), x.Client, b, o)
	check(x.t, err)
	for _, w := range words {
		if !strings.Contains(notes.String(), w) {
			x.t.Errorf("no note has %q:\n%s", w, &notes)
		}
	}
	return sum
}

func (x target) refuses(b *backupdir.Backup, o Options, words string) {
	x.t.Helper()
	if _, err := Run(x.t.Context(), x.Client, b, o); err == nil || !strings.Contains(err.Error(), words) {
		x.t.Fatalf("got %v, want an error with %q", err, words)
	}
}

func (x target) produce(topic string, number int32) {
	_, err := x.Produce(x.t.Context(), topic, number, client.Record{})
	check(x.t, err)
}

func twoTopics() backupdir.Manifest {
	return backupdir.Manifest{Topics: []backupdir.Topic{
		{Name: "a", Copy: "1", Replicas: 3, Configs: map[string]string{inSyncConfig: "2", factorConfig: "3"}},
		{Name: "b", Copy: "2", Replicas: 1, Configs: map[string]string{"retention.ms": "86400000"}},
	}}
}

func TestRefusalsChangeNothing(t *testing.T) {
	x, folder, l := newTarget(t), t.TempDir(), drawLog(t, prng.New(1), 5)
	b := save(t, folder, twoTopics(), l, sourceLog{})
	x.refuses(b, Options{Topics: []string{"a", "c"}}, `no topic "c"`)
	x.refuses(b, Options{Replicas: 2}, "the cluster has 1")
	for i, words := range []string{"partition 1 has had records", "3 partitions instead of 2"} {
		check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: int32(2 + i)}))
		x.produce("b", 1)
		x.refuses(b, quiet(), words)
		check(t, x.DeleteTopic(t.Context(), "b"))
	}
	files, _ := filepath.Glob(filepath.Join(folder, "*", "*"))
	check(t, os.Truncate(files[1], 10))
	x.refuses(b, quiet(), filepath.Base(files[1]))
	if _, err := x.Metadata(t.Context(), "a"); !errors.Is(err, client.ErrUnknownTopic) {
		t.Fatalf("topic a after the refusals: %v", err)
	}
	o := quiet()
	o.Topics = []string{"a", "a"}
	x.restores(b, o, "replication factor 1", "min.insync.replicas=1")
	check(t, l.compare(t.Context(), x.Client, "a", 0))
}

func TestDrainedNodeGetsNoReplica(t *testing.T) {
	x := target{t: t, cluster: embed.Run(t, embed.Config{Nodes: 2})}.as("", "")
	check(t, x.Drain(t.Context(), 2, client.Drain{}))
	x.restores(save(t, t.TempDir(), twoTopics(), sourceLog{}, sourceLog{}), quiet())

	restored, err := x.Metadata(t.Context(), "a")
	check(t, err)
	if replicas := restored.Topics[0].Partitions[0].Replicas; len(replicas) != 1 || replicas[0].Node != 1 {
		t.Errorf("the replicas are %v, want one on node 1", replicas)
	}
}

func TestRestoreIntoTheSource(t *testing.T) {
	x, m := newTarget(t), twoTopics()
	check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: 1}))
	x.produce("b", 0)
	source, err := x.Metadata(t.Context(), "b")
	check(t, err)
	m.Cluster, m.Topics[1].ID = source.ClusterId, api.TopicID(source.Topics[0].Id)
	b := save(t, t.TempDir(), m, drawLog(t, prng.New(1), 5))
	x.refuses(b, quiet(), "check --bootstrap")
	check(t, x.DeleteTopic(t.Context(), "b"))
	x.restores(b, quiet())
}

func TestProducerDuringTheRestore(t *testing.T) {
	x, o := newTarget(t), quiet()
	b := save(t, t.TempDir(), twoTopics(), drawLog(t, prng.New(2), 1000))
	o.Progress = func(Summary) { x.produce("a", 0) }
	x.refuses(b, o, "is not from this backup")
	x.refuses(b, quiet(), "nothing was changed")
}

// Later runs of a backup are restored on top of earlier ones, unless the topic was copied anew.
func TestLaterRuns(t *testing.T) {
	x, m, l := newTarget(t), twoTopics(), drawLog(t, prng.New(3), 9)
	check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: 1}))
	x.restores(save(t, t.TempDir(), m, sourceLog{start: l.start, end: batch.End(l.batches[3]), batches: l.batches[:4]}), quiet(), "gets the backup's configs")
	m.Groups = []backupdir.Group{{Name: "g", Offsets: []backupdir.Offset{{Topic: "b", Offset: l.end}}}}
	x.restores(save(t, t.TempDir(), m, l, l), quiet())
	deleted := sourceLog{start: l.end, end: l.end}
	m.Groups[0].Offsets[0].Offset--
	x.produce("a", 0)
	if sum := x.restores(save(t, t.TempDir(), m, l, deleted), quiet(), `group "g" is ahead`); !reflect.DeepEqual(sum, Summary{Topics: 2, Partitions: 4, Finished: 4}) {
		t.Errorf("a run with nothing new has done %+v", sum)
	}
	check(t, l.compare(t.Context(), x.Client, "b", 0))
	check(t, deleted.compare(t.Context(), x.Client, "b", 1))
	m.Topics[1].Copy = "3"
	x.refuses(save(t, t.TempDir(), m, l, l), quiet(), `topic "b" exists`)
}

func TestUsersAndACLs(t *testing.T) {
	x := newTarget(t)
	old, err := rpc.NewUser("any", "old password")
	check(t, err)
	acl := func(r api.Acl_Resource, name string, o api.Acl_Operation) *api.Acl {
		return &api.Acl{Principal: "User:both", Resource: r, Name: name, Pattern: api.Acl_LITERAL, Operation: o, Permission: api.Acl_ALLOW}
	}
	b := save(t, t.TempDir(), backupdir.Manifest{
		Users: []backupdir.User{
			{Name: "admin", SHA256: old.Credential}, {Name: "both", SHA256: old.Credential, SHA512: old.CredentialSha512},
			{Name: "only256", SHA256: old.Credential}, {Name: "only512", SHA512: old.CredentialSha512},
		},
		ACLs: []*api.Acl{acl(api.Acl_CLUSTER, "cluster", api.Acl_ALTER), acl(api.Acl_GROUP, "ineffective", api.Acl_WRITE)},
	})
	for _, want := range []Summary{{Users: 3, ACLs: 2}, {}} {
		if sum := x.restores(b, quiet(), `user "admin" exists`); !reflect.DeepEqual(sum, want) {
			t.Errorf("got %+v, want %+v", sum, want)
		}
	}
	users, err := x.ExportUsers(t.Context())
	check(t, err)
	for i, u := range b.Users[1:] {
		if got := users[i+1]; !proto.Equal(got.Credential, u.SHA256) || !proto.Equal(got.CredentialSha512, u.SHA512) {
			t.Errorf("%s has other credentials", u.Name)
		}
	}
	x.as("both", "old password").refuses(b, quiet(), "User:both is not a super user")
}

// An error would end the restore before it has added the users.
func TestQuotasBelowTheirLevel(t *testing.T) {
	r := &run{level: api.SettingsLevel - 1, backup: save(t, t.TempDir(), backupdir.Manifest{Quotas: []*api.Quota{{User: "a"}}})}
	if err := r.addQuotas(t.Context()); err != nil || len(r.sum.Incomplete) != 1 {
		t.Errorf("the restore lacks %v; error %v", r.sum.Incomplete, err)
	}
}

func TestQuotas(t *testing.T) {
	x := newTarget(t)
	check(t, x.AlterQuotas(t.Context(), &api.Quota{User: "a", ProducerByteRate: new(int64(1))}))
	saved := []*api.Quota{{User: "a", ProducerByteRate: new(int64(2))}, {DefaultUser: true, ProducerByteRate: new(int64(3))}}
	x.restores(save(t, t.TempDir(), backupdir.Manifest{Quotas: saved}), quiet(), "its own rates for 1 of")
	if got, err := x.DescribeQuotas(t.Context()); len(got) != 2 || got[0].GetProducerByteRate() != 1 || !proto.Equal(got[1], saved[1]) {
		t.Errorf("the cluster has %v; error %v", got, err)
	}
}

func (x target) wantShortfall(sum Summary, words string) {
	x.t.Helper()
	if len(sum.Incomplete) != 1 || !strings.Contains(sum.Incomplete[0].Reason, words) {
		x.t.Fatalf("the restore lacks %v, want %q", sum.Incomplete, words)
	}
}

func TestEmptyPartitionsAndAnotherName(t *testing.T) {
	x, o, m, l := newTarget(t), quiet(), twoTopics(), drawLog(t, prng.New(1), 5)
	m.Groups = []backupdir.Group{{Name: "g", Offsets: []backupdir.Offset{{Topic: "b", Offset: l.end}, {Topic: "b", Partition: 1, Offset: l.end}}}}
	b := save(t, t.TempDir(), m, l, sourceLog{start: l.end, end: l.end})
	check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: 3}))
	x.produce("b", 1)
	o.Topics = []string{"b"}
	x.wantShortfall(x.restores(b, o), "partition 1 has other records")
	check(t, l.compare(t.Context(), x.Client, "b", 0))
	if got, err := x.Fetch(t.Context(), "b", 1, 0, client.FetchOptions{}); err != nil || len(got.Messages) != 1 {
		t.Errorf("the occupied partition has %v: %v", got, err)
	}
	o.As = "copy"
	x.restores(b, o)
	check(t, l.compare(t.Context(), x.Client, "copy", 0))
	if got, err := x.FetchOffsets(t.Context(), "g"); len(got) != 1 || got[0].Partition.Partition != 0 {
		t.Errorf("the group has %v: %v", got, err)
	}
}

func TestEarlierAndIncompleteRuns(t *testing.T) {
	x, o, l := newTarget(t), quiet(), drawLog(t, prng.New(1), 5)
	b := save(t, t.TempDir(), twoTopics(), l)
	b.Manifest = &backupdir.Manifest{
		Run: 1, Topics: b.Topics[:1], Incomplete: []backupdir.Shortfall{{Topic: "a", Reason: "it was down"}}, Earlier: []backupdir.Earlier{{Manifest: *b.Manifest}},
	}
	x.wantShortfall(x.restores(b, o), "it was down")
	o.Topics = []string{"b"}
	x.restores(b, o, "run 0")
	check(t, l.compare(t.Context(), x.Client, "b", 0))
	o.Topics, o.Run = nil, new(0)
	if sum := x.restores(b, o); sum.Topics != 2 || sum.Incomplete != nil {
		t.Errorf("run 0 gives %+v", sum)
	}
	x.refuses(b, Options{Run: new(7)}, "nothing of run 7")
}

func TestTableThatExceedsItsSizeLimit(t *testing.T) {
	x, l := newTarget(t), drawLog(t, prng.New(1), 100)
	configs := map[string]string{"cleanup.policy": "compact,delete", sizeConfig: "1000", "segment.bytes": "4096", "min.compaction.lag.ms": "3600000"}
	b := save(t, t.TempDir(), backupdir.Manifest{Topics: []backupdir.Topic{{Name: "t", Replicas: 1, Configs: configs}}}, l)
	for range 2 {
		x.wantShortfall(x.restores(b, quiet()), "lacks its retention.bytes=1000")
	}
	check(t, l.compare(t.Context(), x.Client, "t", 0))
}

// A named topic is filled only if it has the backup's partitions, or has grown in use.
func TestTopicWithAnotherLayoutIsNotFilled(t *testing.T) {
	x, o, l := newTarget(t), quiet(), drawLog(t, prng.New(1), 5)
	b := save(t, t.TempDir(), twoTopics(), l, l)
	check(t, x.CreateTopic(t.Context(), "a", client.TopicOptions{Partitions: 3}))
	o.Topics = []string{"a"}
	x.refuses(b, o, "3 partitions instead of 2")
	check(t, x.CreateTopic(t.Context(), "b", client.TopicOptions{Partitions: 1}))
	x.produce("b", 0)
	o.Topics = []string{"b"}
	x.refuses(b, o, "partition 0 has had records")
	check(t, x.AddPartitions(t.Context(), "b", 2))
	x.wantShortfall(x.restores(b, o), "partition 0 has other records")
	check(t, l.compare(t.Context(), x.Client, "b", 1))
}

func TestEmptiedTopicNamesItsEarlierCopy(t *testing.T) {
	x, o, l := newTarget(t), quiet(), drawLog(t, prng.New(1), 5)
	b, emptied := save(t, t.TempDir(), twoTopics(), l), save(t, t.TempDir(), twoTopics(), sourceLog{})
	b.Manifest = &backupdir.Manifest{Run: 1, Topics: []backupdir.Topic{b.Topics[0], emptied.Topics[1]}, Earlier: []backupdir.Earlier{{Manifest: *b.Manifest}}}
	o.Topics = []string{"a", "b"}
	x.wantShortfall(x.restores(b, o), `topic "b" is empty in run 1; --run 0 has`)
	// The emptied topic is deleted, too.
	b.Manifest = &backupdir.Manifest{Run: 2, Earlier: []backupdir.Earlier{{Run: 1, Topics: b.Topics}, b.Earlier[0]}}
	x.wantShortfall(x.restores(b, o), `topic "b" is empty in run 1; --run 0 has`)
	for _, run := range []int{1, 0} {
		o.Run = &run
		if sum := x.restores(b, o); sum.Incomplete != nil {
			t.Errorf("run %d was asked for, but the restore lacks %v", run, sum.Incomplete)
		}
	}
	check(t, l.compare(t.Context(), x.Client, "b", 0))
}
