//go:build linux

package deployed_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/localcluster"
)

// proxy is where 'kubectl proxy' serves the API without a login.
const proxy = "http://127.0.0.1:8001"

// startStandIns registers three machines, and does the work of their kubelets. That is far faster than emulation.
//
// A pod is a process on the host, with its own network namespace and IP address, the pod's user, and a root folder
// that has only the image's program and the pod's volumes. The stand-in follows the pod's arguments, variables, probes and
// grace period. It sets no resource limits and no seccomp filter, and restarts no node: a node that ends by itself, or
// fails its liveness probe, fails the test.
func startStandIns(t *testing.T) {
	await(t, "the proxy", func() error { return call("GET", "/version", "", nil) }, start(t, "proxy", "kubectl", "proxy"))
	var machines []string
	for n := 1; n <= nodes; n++ {
		machines = append(machines, fmt.Sprint("machine-", n))
		must(t, call("POST", "/api/v1/nodes", fmt.Sprintf(readyMachine, machines[n-1]), nil))
	}
	addVolumes(t, machines)

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		seen := map[string]bool{}
		for pause(t.Context(), pollInterval) {
			var pods struct{ Items []pod }
			if err := call("GET", "/api/v1/pods?fieldSelector=spec.nodeName!=", "", &pods); err != nil {
				t.Error(err)
				return
			}
			for _, p := range pods.Items {
				if seen[p.Metadata.UID] {
					continue
				}
				seen[p.Metadata.UID] = true
				number := len(seen)
				running.Go(func() {
					if err := p.run(t, number); err != nil {
						t.Errorf("pod %s: %v", p.Metadata.Name, err)
					}
				})
			}
		}
	})
}

const pollInterval = 250 * time.Millisecond

// podStartTime stands for a kubelet's work on volumes and the network. Without it, a node on an idle machine is back
// before the status can show that it was down, and the watcher of majorities has nothing to judge.
const podStartTime = 4 * time.Second

const readyMachine = `{"metadata": {"name": %[1]q, "labels": {"kubernetes.io/hostname": %[1]q}},
	"status": {"capacity": {"cpu": 4, "memory": "8Gi", "pods": 10}, "conditions": [{"type": "Ready", "status": "True"}]}}`

// pod has the fields that the stand-in follows. The API server has filled in their defaults.
type pod struct {
	Metadata struct{ Name, Namespace, UID, DeletionTimestamp string }
	Spec     struct {
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		RestartPolicy                 string
		InitContainers, Containers    []container
		Volumes                       []volume
	}
}

type volume struct {
	Name                  string
	PersistentVolumeClaim struct{ ClaimName string }
	Secret                secret
	Projected             struct{ Sources []struct{ Secret secret } }
}

// secret has a SecretName in a volume of its own, and a Name in a projected volume.
type secret struct {
	SecretName, Name string
	Items            []struct{ Key, Path string }
}

type container struct {
	Image string
	Args  []string
	Env   []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                  []struct{ Name, MountPath string }
	ReadinessProbe, LivenessProbe probe
}

type probe struct {
	HTTPGet                       struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds int
	FailureThreshold              int
}

func (p pod) path() string { return p.pathOf("pods", p.Metadata.Name) }

// pathOf returns the path of an object in the pod's namespace.
func (p pod) pathOf(kind, name string) string {
	return "/api/v1/namespaces/" + p.Metadata.Namespace + "/" + kind + "/" + name
}

// run runs a pod until it is done or deleted, or the test ends. No two pods have the same number.
func (p pod) run(t *testing.T, number int) error {
	if !pause(t.Context(), podStartTime) {
		return nil
	}
	host, err := new(localcluster.Host).Attach(100 + number)
	if err != nil {
		return err
	}
	defer host.Close()
	name := inFolder("run", t.Name(), p.Metadata.Namespace, fmt.Sprint("pod-", number, "-", p.Metadata.Name))
	if err := p.makeRoot(name); err != nil {
		return err
	}
	log, err := os.Create(name + ".log")
	if err != nil {
		return err
	}
	defer log.Close()

	command := func(ctx context.Context, c container) *exec.Cmd {
		process := p.command(ctx, c, name)
		process.Stdout = log
		process.Stderr = log
		return process
	}
	if p.Spec.RestartPolicy != "OnFailure" {
		return p.runNode(t, host, command)
	}
	// This is the pod of a Job.
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for host.Do(command(t.Context(), c).Run) != nil {
			if !pause(t.Context(), time.Second) {
				return fmt.Errorf("%q has never succeeded; see %s", c.Args, log.Name())
			}
		}
	}
	return p.report(host.IP, "Succeeded", false)
}

func (p pod) runNode(t *testing.T, host *localcluster.Host, command func(context.Context, container) *exec.Cmd) error {
	alive, terminate := context.WithCancel(t.Context())
	defer terminate()
	c := p.Spec.Containers[0]
	node := command(alive, c)
	if err := host.Do(node.Start); err != nil {
		return err
	}
	if err := p.report(host.IP, "Running", false); err != nil {
		return err
	}
	var watchers sync.WaitGroup
	watchers.Go(func() {
		p.awaitDeletion(alive)
		terminate()
	})
	watchers.Go(func() {
		c.probe(alive, host.IP, c.ReadinessProbe, func(failure error) {
			if err := p.report(host.IP, "Running", failure == nil); err != nil {
				t.Error(err)
			}
		})
	})
	watchers.Go(func() {
		c.probe(alive, host.IP, c.LivenessProbe, func(failure error) {
			if failure != nil {
				t.Errorf("pod %s has failed its liveness probe: %v", p.Metadata.Name, failure)
			}
		})
	})
	_ = node.Wait() // ProcessState has the exit status
	asked := alive.Err() != nil
	terminate()
	watchers.Wait()
	if !asked || !node.ProcessState.Success() {
		return fmt.Errorf("the node has ended with %v", node.ProcessState)
	}
	if t.Context().Err() != nil {
		return nil
	}
	return errors.Join(p.report(host.IP, "Succeeded", false), call("DELETE", p.path(), `{"gracePeriodSeconds": 0}`, nil))
}

// makeRoot fills the pod's root folder. Its mounts end with the test's namespace.
func (p pod) makeRoot(root string) error {
	// In the chart's pods, all containers have the same image and mounts.
	c := p.Spec.Containers[0]
	image := release{name: strings.TrimPrefix(c.Image, "reprise:")}
	err := runAll([][]string{
		{"install", "-d", root + "/proc", root + "/usr/bin"},
		{"install", "-D", "-m", "644", "/etc/resolv.conf", root + "/etc/resolv.conf"},
		{"ln", image.unpacked("usr/bin/reprise"), root + "/usr/bin/"},
		{"mount", "--no-mtab", "--types", "proc", "proc", root + "/proc"},
	})
	for _, mount := range c.VolumeMounts {
		i := slices.IndexFunc(p.Spec.Volumes, func(v volume) bool { return v.Name == mount.Name })
		err = errors.Join(err, p.mount(p.Spec.Volumes[i], root, mount.MountPath))
	}
	return err
}

func (p pod) mount(v volume, root, path string) error {
	target := filepath.Join(root, path)
	if err := os.MkdirAll(target, 0o755); err != nil {
		return err
	}
	if v.PersistentVolumeClaim.ClaimName == "" {
		err := p.writeSecret(v.Secret, target)
		for _, source := range v.Projected.Sources {
			err = errors.Join(err, p.writeSecret(source.Secret, target))
		}
		return err
	}
	var claim struct{ Spec struct{ VolumeName string } }
	if err := call("GET", p.pathOf("persistentvolumeclaims", v.PersistentVolumeClaim.ClaimName), "", &claim); err != nil {
		return err
	}
	data := filepath.Join(filepath.Dir(root), claim.Spec.VolumeName)
	return runAll([][]string{
		{"install", "-d", "-m", "2775", "-g", fmt.Sprint(p.Spec.SecurityContext.FSGroup), data},
		{"mount", "--no-mtab", "--bind", data, target},
	})
}

func (p pod) writeSecret(s secret, target string) error {
	for _, item := range s.Items {
		var stored struct{ Data map[string][]byte }
		if err := call("GET", p.pathOf("secrets", cmp.Or(s.SecretName, s.Name)), "", &stored); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(target, item.Path), stored.Data[item.Key], 0o644); err != nil {
			return err
		}
	}
	return nil
}

// command returns the container's process, which gets SIGTERM when ctx ends, and SIGKILL after the grace period.
func (p pod) command(ctx context.Context, c container, root string) *exec.Cmd {
	fields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.namespace": p.Metadata.Namespace}
	node := exec.CommandContext(ctx, "/usr/bin/reprise", c.Args...)
	var references []string
	for _, v := range c.Env {
		value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
		references = append(references, "$("+v.Name+")", value)
		node.Env = append(node.Env, v.Name+"="+value)
	}
	user := p.Spec.SecurityContext
	node.Dir = "/"
	node.SysProcAttr = &syscall.SysProcAttr{
		Chroot:     root,
		Credential: &syscall.Credential{Uid: user.RunAsUser, Gid: user.RunAsGroup, Groups: []uint32{user.FSGroup}},
	}
	node.Cancel = func() error { return node.Process.Signal(syscall.SIGTERM) }
	node.WaitDelay = time.Duration(p.Spec.TerminationGracePeriodSeconds) * time.Second
	return node
}

// report writes the pod's status, which the controllers act on.
func (p pod) report(ip, phase string, ready bool) error {
	condition := map[bool]string{true: "True", false: "False"}[ready]
	return call("PATCH", p.path()+"/status", fmt.Sprintf(`{"status": {"phase": %q, "podIP": %q, "podIPs": [{"ip": %[2]q}],
		"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`, phase, ip, condition, time.Now().Format(time.RFC3339)), nil)
}

func (p pod) awaitDeletion(ctx context.Context) {
	for pause(ctx, pollInterval) {
		var now pod
		if call("GET", p.path(), "", &now) == nil && now.Metadata.DeletionTimestamp != "" {
			return
		}
	}
}

// probe repeats a probe until ctx ends. It calls changed with nil when the probe begins to pass, and with an error
// when the probe has reached its threshold of failures.
func (c container) probe(ctx context.Context, ip string, p probe, changed func(failure error)) {
	var url string
	for _, port := range c.Ports {
		if port.Name == p.HTTPGet.Port {
			url = fmt.Sprintf("http://%s:%d%s", ip, port.ContainerPort, p.HTTPGet.Path)
		}
	}
	passes := false
	failures := 0
	// A kubelet's first probe comes at any time within the period. The earliest is the hardest test of readiness.
	for wait := time.Second; pause(ctx, wait); wait = time.Duration(p.PeriodSeconds) * time.Second {
		err := get(url, time.Duration(p.TimeoutSeconds)*time.Second)
		if err == nil {
			failures = 0
		} else {
			failures++
		}
		if ctx.Err() == nil && (err == nil && !passes || failures == p.FailureThreshold) {
			passes = err == nil
			changed(err)
		}
	}
}

// pause reports whether ctx still lasts after a time.
func pause(ctx context.Context, length time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(length):
	}
	return ctx.Err() == nil
}

// call sends a request to the API server. The result may be nil.
func call(method, path, body string, result any) error {
	request, err := http.NewRequest(method, proxy+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode >= 300 {
		var failure struct{ Message string }
		_ = json.NewDecoder(answer.Body).Decode(&failure) // the status says enough
		return fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, failure.Message)
	}
	if result == nil {
		return nil
	}
	return json.NewDecoder(answer.Body).Decode(result)
}
