//go:build linux

package chart

import (
	"flag"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var rewrite = flag.Bool("rewrite", false, "write kubernetes.yaml from the chart")

const manifestHeader = `# Three nodes on three machines. Set the image before you apply this file.
#
# There is neither TLS nor authentication: whoever reaches the pods can read and change everything.
# The Helm chart can add both; see docs/guides/kubernetes.md.
#
# "make manifest" writes this file from the chart's default values, with insecure=true.
`

func TestManifestIsCurrent(t *testing.T) {
	rendered := processtest.Must(t, template(t, "--set", "insecure=true"), "")
	// Helm 3 and Helm 4 differ in their blank lines.
	want := manifestHeader + regexp.MustCompile(`(?m)^(# Source: .*)?\n`).ReplaceAllString(rendered, "")
	if strings.Contains(want, "."+namespace+".") {
		t.Errorf("the manifest would work in only one namespace:\n%s", want)
	}
	if *rewrite {
		if err := os.WriteFile(deploy+"kubernetes.yaml", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readFile(t, deploy+"kubernetes.yaml") != want {
		t.Error("kubernetes.yaml differs from the chart; run make manifest")
	}
}

// Kubernetes refuses to change these fields of a StatefulSet, so they stay as Reprise 0.5 had them.
func TestManifestKeepsImmutableFields(t *testing.T) {
	const released = `
spec:
  serviceName: reprise
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: reprise}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 50Gi}}}
`
	_, current, _ := strings.Cut(readFile(t, deploy+"kubernetes.yaml"), "kind: StatefulSet\n")
	var got, want struct{ Spec map[string]any }
	if err := yaml.Unmarshal([]byte(released), &want); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(current), &got); err != nil {
		t.Fatal(err)
	}
	for field, value := range want.Spec {
		if !reflect.DeepEqual(got.Spec[field], value) {
			t.Errorf("%s is %v, want %v", field, got.Spec[field], value)
		}
	}
}
