package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A backup is taken under load, killed, continued while a node dies, and brought up to date. It is then
// restored on one node and on five, each time with a kill in the middle.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	s, folder := newShop(t), filepath.Join(t.TempDir(), "backup")
	stop := s.startLoad()
	defer stop()
	s.AwaitCleaned("prices", 0, 30)
	s.wantRefused("super user", "backup", folder, "--user", "clerk", "--password-file", s.clerkFile)
	s.killBackup(folder)
	s.wantRefused("incomplete", "backup", folder, "--verify")
	s.wantRefused("incomplete", "restore", folder)
	s.Nodes[0].Process.Kill()
	if copied, all := s.backUp(folder); copied >= all {
		t.Errorf("after the kill, %d of %d bytes were copied", copied, all)
	}
	s.AwaitCleaned("prices", 0, s.bounds(s.Cluster, "prices", 0).End+10)
	before := s.awaitBilling()
	if copied, all := s.backUp(folder); copied == 0 || copied > all-bulkRecords*bulkBytes {
		t.Errorf("a later run has copied %d of %d bytes", copied, all)
	}
	stop()
	processtest.Must(t, processtest.Reprise.Command(t, "backup", folder, "--verify"), "")
	b, err := backupdir.Open(folder)
	s.must(err)
	defer b.Close()
	for _, nodes := range []int{1, 5} {
		c := processtest.NewCluster(t, nodes, processtest.PasswordSetup(t))
		s.killRestore(c, folder)
		c.Command("restore", folder)
		for _, topic := range s.Metadata("bulk", "invoices", "orders", "prices").Topics {
			s.compareTopic(c, topic, b.Topic(topic.Name))
		}
		s.compareGroups(c, before)
		s.compareAccess(c)
		for _, n := range c.Nodes {
			n.Process.Kill()
		}
	}
}

func (s *shop) wantRefused(part string, args ...string) {
	s.T.Helper()
	if out := s.Attempt(args...); out.Code != 1 || !strings.Contains(out.Errors, part) {
		s.T.Errorf("%v: got %+v, want a failure with %q", args, out, part)
	}
}

func (s *shop) backUp(folder string) (copied, all int) {
	var report struct {
		Bytes  int `json:"bytes"`
		Copied int `json:"copied_bytes"`
	}
	s.must(json.Unmarshal([]byte(s.Command("backup", folder, "--json", "--transaction-wait", "1m")), &report))
	return report.Copied, report.Bytes
}

// killWhen starts a command, and kills it once a condition holds. The command may end before that.
func killWhen(c *processtest.Cluster, holds func() bool, args ...string) {
	p := processtest.Launch(c.T, filepath.Join(c.Folder, args[0]+".log"), c.CommandOf(processtest.Reprise, args...))
	for p.Running() && !holds() {
		time.Sleep(time.Millisecond)
	}
	if p.Kill(); p.Wait() > 0 {
		c.T.Fatalf("%v: %s", args, p.LastLines(5))
	}
}

// killBackup leaves a first run that has saved some records. It tries again if the run was too quick.
func (s *shop) killBackup(folder string) {
	s.Await("a backup that is killed in the middle", func() error {
		s.must(os.RemoveAll(folder))
		killWhen(s.Cluster, func() bool {
			progress, _ := os.ReadFile(filepath.Join(folder, "progress"))
			return bytes.Contains(progress, []byte(`"files"`))
		}, "backup", folder)
		if _, err := os.Stat(filepath.Join(folder, "manifest")); err == nil {
			return errors.New("it has finished")
		}
		return nil
	})
}

// killRestore leaves a restore that has written a part of the topic bulk.
func (s *shop) killRestore(c *processtest.Cluster, folder string) {
	c.Await("a restore that is killed in the middle", func() error {
		killWhen(c, func() bool {
			end, _ := c.Client.ListOffsets(s.T.Context(), "bulk", 0, client.OffsetEnd)
			return end > 0
		}, "restore", folder)
		if s.bounds(c, "bulk", 0).End == bulkRecords {
			c.Command("topic", "delete", "bulk")
			return errors.New("it has finished")
		}
		return nil
	})
}

func (s *shop) compareTopic(c *processtest.Cluster, topic *client.TopicInfo, saved *backupdir.Topic) {
	t, name, restored := s.T, topic.Name, c.Metadata(topic.Name).Topics[0]
	if fmt.Sprint(restored.Configs) != fmt.Sprint(topic.Configs) || len(restored.Partitions) != len(topic.Partitions) ||
		len(restored.Partitions[0].Replicas) != min(3, len(c.Nodes)) {
		t.Fatalf("the topic is %v, and was %v", restored, topic)
	}
	for n, p := range saved.Partitions {
		if got, start := s.bounds(c, name, n), s.bounds(s.Cluster, name, n).Start; got.Start != start || got.End != int64(p.End) {
			t.Errorf("%s/%d has the bounds %v, want %d to %d", name, n, got, start, p.End)
		}
		got, want := processtest.Messages(t, c.Client, name, n), below(processtest.Messages(t, s.Client, name, n), p.End)
		if name == "prices" {
			got, want = lastOfEachKey(got), lastOfEachKey(below(s.prices, p.End))
		}
		if len(want) == 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s/%d on %d nodes: its %d records differ from the %d of the source", name, n, len(c.Nodes), len(got), len(want))
		}
	}
}

func below(list []client.Message, end client.Offset) []client.Message {
	return slices.DeleteFunc(slices.Clone(list), func(m client.Message) bool { return m.Offset >= end })
}

// lastOfEachKey is what compaction keeps until tombstones expire.
func lastOfEachKey(list []client.Message) []client.Message {
	last := map[string]client.Offset{}
	for _, m := range list {
		last[string(m.Key)] = m.Offset
	}
	return slices.DeleteFunc(list, func(m client.Message) bool { return last[string(m.Key)] != m.Offset })
}

// compareGroups takes the offset that the group billing had before the last backup.
func (s *shop) compareGroups(c *processtest.Cluster, before int64) {
	t := s.T
	if got, want := s.committed(c, "audit"), s.committed(s.Cluster, "audit"); got != want || want <= 0 {
		t.Errorf("the idle group is at offset %d, want %d", got, want)
	}
	at := s.committed(c, "billing")
	if most := min(s.committed(s.Cluster, "billing"), s.bounds(c, "orders", 0).End); at < before || at > most {
		t.Errorf("the busy group is at offset %d, want %d to %d", at, before, most)
	}
	billed := len(below(processtest.Messages(t, c.Client, "orders", 0), client.Offset(at)))
	if invoices := len(processtest.Messages(t, c.Client, "invoices", 0)); invoices < billed {
		t.Errorf("%d orders are consumed, but have only %d invoices", billed, invoices)
	}
}

func (s *shop) compareAccess(c *processtest.Cluster) {
	for _, kind := range []string{"user", "acl"} {
		if got, want := c.Command(kind, "list", "--json"), s.Command(kind, "list", "--json"); got != want {
			s.T.Errorf("%s list prints %s, want %s", kind, got, want)
		}
	}
	read := []string{"consume", "--user", "clerk", "--password-file", s.clerkFile, "--from", "earliest", "--max", "1", "--topic"}
	c.Command(append(read, "orders")...)
	if out := c.Attempt(append(read, "prices")...); !strings.Contains(out.Errors, "TOPIC_AUTHORIZATION_FAILED") {
		s.T.Errorf("a read without permission ends with %+v", out)
	}
}
