package main

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// Commands that change something say on standard error what they changed, and in which cluster.
// With --json they do not.
func TestChangesAreReported(t *testing.T) {
	address := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()[0]
	for _, c := range []struct{ args, says string }{
		{"topic create t", `created topic "t"`},
		{"topic list", ""},
		{"topic config t", ""},
		{"topic config t --set retention.ms=1", `changed configs of topic "t"`},
		{"topic config t --set retention.ms=1 --dry-run", ""},
		{"topic config t --set retention.ms=1 --json", ""},
		{"topic add-partitions t --partitions 2", `gave topic "t" 2 partitions`},
		{"topic delete-records --topic t --partition 1 --before -1", "deleted all records of t/1"},
		{"cluster elect --topic t --partition 0 --node 1", "made node 1 the leader of t/0"},
		{"cluster elect --meta --nobody", "undid the election for the meta group"},
		{"user create u", `created user "u"`},
		{"user alter u", `changed the password of user "u"`},
		{"user delete u", `deleted user "u"`},
		{"quota set --for-user u --consumer-byte-rate 1000", "set the quota"},
		{"quota delete --for-user u", "deleted any such quota"},
		{"acl add --principal User:u --operation read,write --topic t", "added ACLs"},
		{"acl remove --principal User:u --operation read", "removed ACLs"},
		{"acl remove --all --json", ""},
		{"topic rm t", `deleted topic "t" with all its records`},
	} {
		got := call(t.Context(), strings.NewReader("secret\n"), append(strings.Fields(c.args), "--bootstrap", address)...)
		if c.says != "" {
			c.says += " in the cluster at " + address + "\n"
		}
		if got.code != 0 || got.says != c.says {
			t.Errorf("reprise %s: %+v, want %q", c.args, got, c.says)
		}
	}
}

// A person at a terminal is asked before something is deleted, and a script is not.
func TestConfirm(t *testing.T) {
	address := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()[0]
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	remove := func(stream *os.File, flag string) int {
		root := newRoot()
		root.SetIn(stream)
		root.SetErr(stream)
		return cli.Run(t.Context(), root, strings.Fields("topic delete t --bootstrap "+address+" "+flag))
	}
	create := func() { call(t.Context(), nil, "topic", "create", "t", "--bootstrap", address) }
	for _, c := range []struct {
		answer  string // "" if no question is expected
		flag    string
		deleted bool
	}{{"n", "", false}, {"\n", "", false}, {"\x04", "", false}, {"yes", "", true}, {"Y", "", true}, {"", "--yes", true}} {
		create()
		person, terminal := openTerminal(t)
		done := make(chan int, 1)
		go func() { done <- remove(terminal, c.flag) }()
		if c.answer != "" {
			question, _ := bufio.NewReader(person).ReadString('?')
			if want := `delete topic "t" with all its records in the cluster at ` + address + "?"; question != want {
				t.Errorf("the question is %q, want %q", question, want)
			}
			fmt.Fprintln(person, c.answer)
		}
		if code := <-done; (code == 0) != c.deleted {
			t.Errorf("%+v: exit code %d", c, code)
		}
	}
	create()
	if code := remove(null, ""); code != 0 {
		t.Errorf("without a terminal: exit code %d", code)
	}
}

// openTerminal opens a new pseudo-terminal. It returns the end at which the user types, and the end
// for the program.
func openTerminal(t *testing.T) (person, terminal *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("this machine has no terminals: %v", err)
	}
	t.Cleanup(func() { person.Close() })
	var number, unlocked int32
	for request, value := range map[uintptr]*int32{syscall.TIOCSPTLCK: &unlocked, syscall.TIOCGPTN: &number} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, person.Fd(), request, uintptr(unsafe.Pointer(value))); errno != 0 {
			t.Fatal(errno)
		}
	}
	terminal, err = os.OpenFile(filepath.Join("/dev/pts", fmt.Sprint(number)), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	return person, terminal
}
