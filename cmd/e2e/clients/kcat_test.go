package clients

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// With a transactional id, kcat writes its input as one transaction. The next kcat with that id aborts
// what a killed one has left open.
func TestKcatTransactions(t *testing.T) {
	t.Parallel()
	program, c := kcatProgram(t), newCluster(t, processtest.Setup{})
	c.Command("topic", "create", topic)
	producer := func() *exec.Cmd {
		return exec.Command(program, "-b", c.Bootstrap(), "-t", topic, "-P", "-X", "transactional.id=kcat", "-m", "60")
	}
	read := func(isolation string) string {
		return processtest.Must(t, exec.Command(program, "-b", c.Bootstrap(), "-t", topic, "-C", "-e", "-X", "isolation.level="+isolation), "")
	}
	expect := func(want string) {
		t.Helper()
		if got, own := read("read_committed"), c.Command("consume", "--topic", topic, "--until-end"); got != want || own != want {
			t.Errorf("kcat reads %q and our client %q, want %q", got, own, want)
		}
	}
	processtest.Must(t, producer(), "one\ntwo\n")

	command := producer()
	input, err := command.StdinPipe()
	check(t, err)
	unfinished := start(t, "kcat", command)
	_, err = io.WriteString(input, strings.Repeat("aborted\n", 1000)) // kcat reads its input in blocks
	check(t, err)
	c.Await("records of the open transaction", func() error {
		if got := read("read_uncommitted"); !strings.Contains(got, "aborted") {
			return fmt.Errorf("the topic has %q", got)
		}
		return nil
	})
	expect("one\ntwo\n")

	unfinished.Kill()
	processtest.Must(t, producer(), "three\n")
	expect("one\ntwo\nthree\n")
}
