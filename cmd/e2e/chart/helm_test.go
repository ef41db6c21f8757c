//go:build linux

// Package chart tests the Helm chart without Kubernetes. It renders the chart with helm, and runs
// the containers' commands as local processes.
package chart

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const (
	deploy    = "../../reprise/deploy/"
	namespace = "test"
)

func TestMain(m *testing.M) { os.Exit(processtest.Main(m)) }

// template returns the command that renders the chart as the release "reprise". It uses the program
// that $HELM names. Without the variable, it skips the test unless helm is installed.
func template(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	program := os.Getenv("HELM")
	if program == "" {
		var err error
		if program, err = exec.LookPath("helm"); err != nil {
			t.Skip(err)
		}
	}
	common := []string{"template", "reprise", deploy + "chart", "--namespace", namespace, "--kube-version", "1.35.0"}
	return exec.Command(program, append(common, args...)...)
}

// object has the fields of Kubernetes objects that the tests read.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Labels      map[string]string
		Annotations map[string]string
	}
	Data map[string]string
	Spec struct {
		podSpec  `yaml:",inline"`
		Replicas int
		Claims   []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
		Template struct {
			Metadata struct{ Labels, Annotations map[string]string }
			Spec     podSpec
		}
		Ports []struct {
			Port     int
			NodePort int `yaml:"nodePort"`
		}
		SecretName  string   `yaml:"secretName"`
		DNSNames    []string `yaml:"dnsNames"`
		IPAddresses []string `yaml:"ipAddresses"`
		Groups      any
		Ingress     []struct {
			Ports []struct{ Port int }
			From  []any
		}
	}
}

// release has objects by kind and name, such as "Service/reprise".
type release map[string]object

func render(t *testing.T, args ...string) release {
	t.Helper()
	decoder := yaml.NewDecoder(strings.NewReader(processtest.Must(t, template(t, args...), "")))
	all := release{}
	for {
		var o object
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all[o.Kind+"/"+o.Metadata.Name] = o
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
