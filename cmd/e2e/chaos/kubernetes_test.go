package chaos

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// manifest holds the fields of a Kubernetes object in kubernetes.yaml that the test needs.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		PublishNotReadyAddresses bool   `yaml:"publishNotReadyAddresses"`
		ClusterIP                string `yaml:"clusterIP"`
		PodManagementPolicy      string `yaml:"podManagementPolicy"`
		Replicas                 int
		Template                 struct {
			Spec struct{ Containers []container }
		}
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
}

// manifests returns the Kubernetes objects in kubernetes.yaml by kind and name, such as "Service/reprise".
func manifests(t *testing.T) map[string]manifest {
	t.Helper()
	text, err := os.ReadFile("../../reprise/deploy/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]manifest{}
	for decoder := yaml.NewDecoder(strings.NewReader(string(text))); ; {
		var m manifest
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all[m.Kind+"/"+m.Metadata.Name] = m
	}
}

// The pods of kubernetes.yaml form one cluster, also after all pods have restarted at the same
// time. Here each pod is a process on this machine.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	all := manifests(t)
	if s := all["Service/reprise"].Spec; !s.PublishNotReadyAddresses || s.ClusterIP != "None" {
		t.Errorf("nodes that are not ready do not find each other: %+v", s)
	}
	set := all["StatefulSet/reprise"].Spec
	if set.PodManagementPolicy != "Parallel" || set.Replicas != 3 || len(set.Template.Spec.Containers) != 1 {
		t.Fatalf("the set is %+v", set)
	}
	folder := t.TempDir()
	// names holds old, new pairs for strings.NewReplacer. Each pair maps the address that a pod
	// advertises to a local one, names[2*i+1]. A pod has no other name, as in a certificate.
	var names []string
	monitors := make([]string, set.Replicas)
	registries := make([]string, set.Replicas)
	for i := range set.Replicas {
		address := processtest.FreeAddress(t)
		monitors[i] = processtest.FreeAddress(t)
		registries[i] = processtest.FreeAddress(t)
		names = append(names, fmt.Sprintf("reprise-%d.reprise.test.svc:9092", i), address)
	}
	pod := func(i int) *processtest.Process {
		here := strings.NewReplacer(append(slices.Clone(names), "0.0.0.0:9092", names[2*i+1], "0.0.0.0:9640", monitors[i],
			"0.0.0.0:8081", registries[i], "/data", filepath.Join(folder, fmt.Sprint(i)))...)
		c := set.Template.Spec.Containers[0]
		command := processtest.Reprise.Command(t, c.Args...)
		// Kubernetes sets such variables for a service named reprise. The node must tolerate them.
		command.Env = append(os.Environ(), "REPRISE_PORT=tcp://10.0.0.1:9092", "REPRISE_SERVICE_HOST=10.0.0.1")
		fields := map[string]string{"metadata.name": fmt.Sprintf("reprise-%d", i), "metadata.namespace": "test"}
		var known []string
		for _, e := range c.Env {
			value := here.Replace(strings.NewReplacer(known...).Replace(e.Value + fields[e.ValueFrom.FieldRef.FieldPath]))
			known = append(known, "$("+e.Name+")", value)
			command.Env = append(command.Env, e.Name+"="+value)
		}
		return processtest.Launch(t, filepath.Join(folder, fmt.Sprintf("%d.log", i)), command)
	}
	var pods []*processtest.Process
	for range 2 {
		pods = pods[:0]
		for i := range set.Replicas {
			pods = append(pods, pod(i))
		}
		for _, monitor := range monitors {
			processtest.Await(t, "a ready pod", func() error { return processtest.Probe(monitor, "/readyz", "") })
		}
		for _, registry := range registries {
			processtest.Await(t, "a registry", func() error { return processtest.Probe(registry, "/subjects", "[]") })
		}
		out := processtest.Reprise.Run(t, "", "cluster", "status", "--bootstrap", names[1])
		for i := range set.Replicas {
			if !strings.Contains(out.Output, names[2*i+1]) {
				t.Fatalf("pod %d is not in the cluster:\n%s%s", i, out.Output, out.Errors)
			}
		}
		for _, p := range pods {
			p.Signal(syscall.SIGTERM)
		}
		for _, p := range pods {
			if code := p.Wait(); code != 0 {
				t.Errorf("a pod ends with exit code %d:\n%s", code, p.Printed())
			}
		}
	}
}
