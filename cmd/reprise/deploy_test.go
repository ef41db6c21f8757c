package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// deployed returns a file of the folder deploy, with its paths moved to the working directory.
func deployed(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("deploy/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer("/etc/reprise/", "", "/var/lib/reprise/", "", "/data/", "").Replace(string(text))
}

// The unit's command line passes with the packaged settings, and with those that are commented out.
func TestDeployedUnit(t *testing.T) {
	unit, standalone := deployed(t, "linux/reprise.service"), deployed(t, "linux/reprise.yaml")
	wantRows(t, "deploy/linux/reprise.service", fmt.Sprintf("RestartPreventExitStatus=%d %d\n", cli.Usage, exitRemoved))
	wantRows(t, "deploy/linux/reprise.service", "Environment=GOTRACEBACK=crash\n")
	wantRows(t, "deploy/linux/reprise.service", "Type=notify\nTimeoutStartSec=infinity\n")
	wantRows(t, "deploy/linux/reprise.service", "RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX\n")
	args := strings.Fields(regexp.MustCompile(`(?m)^ExecStart=.*`).FindString(unit))[1:]
	cluster := regexp.MustCompile(`(?m)^(data|listen|init):.*|^#\b`).ReplaceAllString(standalone, "")
	enterSecrets(t)
	for data, settings := range map[string]string{"standalone": standalone, "node": cluster} {
		saveText(t, "reprise.yaml", settings)
		if out := wantChecked(t, args...); !strings.Contains(out, "data: "+data+" ") {
			t.Errorf("want the data folder %q:\n%s", data, out)
		}
	}
}

// wantContainerChecked checks a container's arguments and variables. The node must know all variables
// with its prefix, and be on its own list of nodes to join.
func wantContainerChecked(t *testing.T, args []string, variables map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("REPRISE_VOLATILE", "true") // the temporary folder may be in memory
	for name, value := range variables {
		t.Setenv(name, value)
	}
	out := wantChecked(t, args...)
	for name := range variables {
		if strings.HasPrefix(name, "REPRISE_") && !strings.Contains(out, "# from "+name+"\n") {
			t.Errorf("%s has no effect:\n%s", name, out)
		}
	}
	if own, _, _ := strings.Cut(variables["REPRISE_ADVERTISE"], ","); !slices.Contains(strings.Split(variables["REPRISE_JOIN"], ","), own) {
		t.Errorf("the other nodes do not look for this one:\n%s", out)
	}
}

func TestDeployedCompose(t *testing.T) {
	var compose struct {
		Services map[string]struct {
			Command, Ports []string
			Environment    map[string]string
		}
	}
	if err := yaml.Unmarshal([]byte(deployed(t, "compose.yaml")), &compose); err != nil || len(compose.Services) != 3 {
		t.Fatalf("%+v, %v", compose, err)
	}
	for name, s := range compose.Services {
		t.Run(name, func(t *testing.T) {
			wantContainerChecked(t, s.Command, s.Environment)
			inside, outside, _ := strings.Cut(s.Environment["REPRISE_ADVERTISE"], ",")
			_, port, _ := strings.Cut(s.Environment["REPRISE_LISTEN"], ",0.0.0.0")
			if !strings.HasPrefix(inside, name+":") || !slices.Contains(s.Ports, outside+port) {
				t.Errorf("the advertised addresses do not lead to the node: %+v", s)
			}
		})
	}
}

func TestDeployedStatefulSet(t *testing.T) {
	type pod struct {
		Containers [1]struct {
			Args []string
			Env  []struct{ Name, Value string }
		}
	}
	var set struct {
		Spec struct{ Template struct{ Spec pod } }
	}
	_, text, _ := strings.Cut(deployed(t, "kubernetes.yaml"), "kind: StatefulSet\n")
	text = strings.NewReplacer("$(POD)", "reprise-0", "$(NAMESPACE)", "test").Replace(text)
	if err := yaml.Unmarshal([]byte(text), &set); err != nil {
		t.Fatal(err)
	}
	container, variables := set.Spec.Template.Spec.Containers[0], map[string]string{}
	for _, e := range container.Env {
		variables[e.Name] = e.Value
	}
	wantContainerChecked(t, container.Args, variables)
}
