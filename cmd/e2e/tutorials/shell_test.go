//go:build linux

package tutorials

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// pageLimit only ends a page that hangs. A page may have to compile the simulator on a busy machine.
const pageLimit = 20 * time.Minute

var loopback = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// result is what a step did.
type result struct {
	ended  bool
	status int
	output string
}

// prelude begins the script of a page. Its first line kills the shell's process group when the pipe on
// descriptor 3 closes, which also happens if the test's own process is killed. The outer parentheses
// hide that job from the page's "wait".
const prelude = `( { read -r -u 3; kill -KILL 0; } & )
trap 'step_status=$?' ERR
`

// stepScript runs the commands in a file, and ends the shell unless they have the expected status.
// Later steps could wait for ever for what this step has failed to do.
const stepScript = `step_status=0
source '%[1]s' >'%[1]s.output' 2>&1
echo $step_status >'%[1]s.status'
[ $step_status = %[2]d ] || exit
`

// reader is what the reader of a page has installed.
type reader struct {
	// programs are on the PATH.
	programs []string
	// clone is the folder ~/reprise. If it is "", that is the checkout.
	clone string
	// variables replace those of the test.
	variables []string
}

// run runs the steps of a page, and returns a result for each step.
func run(t *testing.T, p *page, r reader) []result {
	home, scripts := t.TempDir(), t.TempDir()
	root := linkClone(t, home, cmp.Or(r.clone, checkout))
	free := freeAddresses(t, p)
	script := prelude
	for i, s := range p.steps {
		name := filepath.Join(scripts, strconv.Itoa(i))
		text := replaceAddresses(s.text, free)
		if s.file != "" {
			writeFile(t, name+".file", text)
			text = fmt.Sprintf("cp '%s.file' '%s'\n", name, s.file)
		}
		writeFile(t, name, text)
		writeFile(t, name+".output", "")
		writeFile(t, name+".status", "")
		script += fmt.Sprintf(stepScript, name, s.status)
	}
	runShell(t, script, home, append(environment(t, home, r.programs), r.variables...))

	fixed := map[string]string{}
	for address, replacement := range free {
		fixed[replacement] = address
	}
	folders := strings.NewReplacer(home, "~", root+"/", "~/reprise/", root+"\n", "~/reprise\n")
	var results []result
	for i := range p.steps {
		name := filepath.Join(scripts, strconv.Itoa(i))
		status, err := strconv.Atoi(strings.TrimSpace(readFile(t, name+".status")))
		output := folders.Replace(replaceAddresses(readFile(t, name+".output"), fixed))
		results = append(results, result{ended: err == nil, status: status, output: output})
	}
	return results
}

// runShell runs a script in a new folder under home. It returns when all of the script's processes are gone.
func runShell(t *testing.T, script, home string, env []string) {
	ctx, cancel := context.WithTimeout(t.Context(), pageLimit)
	defer cancel()
	stopReader, stopWriter := pipe(t)
	// The script's processes inherit this pipe, so it closes when the last of them has ended.
	aliveReader, aliveWriter := pipe(t)
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir = filepath.Join(home, "tutorial")
	shell.Env = env
	shell.ExtraFiles = []*os.File{stopReader, aliveWriter}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(t, os.Mkdir(shell.Dir, 0o755))
	must(t, shell.Start())
	_ = shell.Wait() // the steps have their own exit status
	must(t, stopWriter.Close())
	must(t, aliveWriter.Close())
	must(t, aliveReader.SetReadDeadline(time.Now().Add(processtest.Patience)))
	if _, err := io.ReadAll(aliveReader); err != nil {
		t.Errorf("a process of the page still runs: %v", err)
	}
}

// linkClone makes ~/reprise, and returns the folder that it points to.
func linkClone(t *testing.T, home, clone string) string {
	root, err := filepath.Abs(clone)
	must(t, err)
	must(t, os.Symlink(root, filepath.Join(home, "reprise")))
	return root
}

// environment returns the variables of a reader who has installed the programs and set nothing for them.
func environment(t *testing.T, home string, programs []string) []string {
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		// CI sets RAPID_SEED, which would change what a page's property test prints.
		prefix, _, _ := strings.Cut(variable, "_")
		return prefix == "REPRISE" || prefix == "SIMTEST" || prefix == "RAPID"
	})
	// By default, all of these are under the real HOME.
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPATH"} {
		value := processtest.Must(t, exec.Command("go", "env", name), "")
		env = append(env, name+"="+strings.TrimSpace(value))
	}
	config, err := os.UserConfigDir()
	must(t, err)
	cache, err := os.UserCacheDir()
	must(t, err)
	path := os.Getenv("PATH")
	for _, program := range programs {
		path = filepath.Dir(program) + ":" + path
	}
	return append(env, "HOME="+home, "PATH="+path, "XDG_CONFIG_HOME="+config, "XDG_CACHE_HOME="+cache, "GOBIN="+t.TempDir())
}

// freeAddresses returns a free address for each loopback address in the steps of a page.
func freeAddresses(t *testing.T, p *page) map[string]string {
	// The binary of the tests has another default address than the reader's.
	free := map[string]string{"127.0.0.1:9092": processtest.DefaultAddress}
	for _, s := range p.steps {
		for _, address := range loopback.FindAllString(s.text, -1) {
			if free[address] == "" {
				free[address] = processtest.FreeAddress(t)
			}
		}
	}
	return free
}

func replaceAddresses(text string, replacements map[string]string) string {
	return loopback.ReplaceAllStringFunc(text, func(address string) string {
		if replacement, ok := replacements[address]; ok {
			return replacement
		}
		return address
	})
}

func pipe(t *testing.T) (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() {
		reader.Close()
		writer.Close()
	})
	return reader, writer
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
