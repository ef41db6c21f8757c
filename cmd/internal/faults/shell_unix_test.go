//go:build unix

package faults

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/verify"
)

func TestNamesStayTextAlsoByHand(t *testing.T) {
	sh := &shell{t.TempDir(), map[int32]string{1: "it's $(echo x)"}}
	target := Target{Node: verify.Broker{ID: 1}, Others: []verify.Broker{{ID: 3}, {ID: 2}}}
	err := sh.undo("echo $NODE_NAME $OTHER_IDS\nfalse\ntrue")(t.Context(), target)
	message, byHand, _ := strings.Cut(fmt.Sprint(err), "\n")
	output, _ := exec.Command("sh", "-c", byHand).Output()
	match(t, message+string(output), `^exit status 1(.*it's \$\(echo x\) 3 2){2}`)
}

func TestOddBrokersAreRefused(t *testing.T) {
	sh := &shell{names: map[int32]string{1: "one"}}
	for host, want := range map[string]string{"-v": "no host", "a -v": "no host", "a;b": "no host", "::1": "nil", "a-1.b_c": "nil"} {
		match(t, fmt.Sprint(sh.check([]verify.Broker{{ID: 1, Host: host}})), want)
	}
	match(t, fmt.Sprint(sh.check([]verify.Broker{{ID: 2, Host: "a"}})), "node 2 has no name")
	match(t, inject(t, Plan{Faults: []Fault{{Name: "a"}}, check: sh.check}, 1), `^missed \[a\].*no host name`)
}

func TestProcesses(t *testing.T) {
	sh, p := &shell{dir: t.TempDir()}, Plan{}
	for _, script := range []string{
		"kill -s 0 -- -$$", // the shell leads a process group
		"mkfifo in out; (cat in; echo alive >out) &",
		"echo output of a daemon >in; grep alive out",
	} {
		match(t, fmt.Sprint(p.call(sh.undo(script), Target{})), "<nil>")
	}
	p.Timeout = 50 * time.Millisecond
	match(t, fmt.Sprint(p.call(sh.do("sleep 600; true"), Target{})), "timeout after 50ms")
}
