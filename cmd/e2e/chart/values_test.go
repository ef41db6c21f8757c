//go:build linux

package chart

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Each file in testdata has values. With them, the last pod passes "reprise serve --check" without a
// warning, and the check prints what the file's comments "# want:" say.
func TestNodesAcceptTheirSettings(t *testing.T) {
	files, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %q: %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			r := render(t, "--values", file)
			set := r["StatefulSet/reprise"].Spec
			pod := set.Template.Spec
			check := newKubelet(t, r).command(t, fmt.Sprint("reprise-", set.Replicas-1), pod, pod.Containers[0])
			check.Args = append(check.Args, "--check")
			got := processtest.Run(t, check, "")
			if got.Code != 0 || got.Errors != "" {
				t.Fatalf("exit code %d\n%s%s", got.Code, got.Output, got.Errors)
			}
			for _, want := range regexp.MustCompile(`(?m)^# want: (.*)`).FindAllStringSubmatch(readFile(t, file), -1) {
				if !strings.Contains("\n"+got.Output, "\n"+want[1]) {
					t.Errorf("the check does not print %q:\n%s", want[1], got.Output)
				}
			}
			// A node ignores an unknown variable, so a misspelt one would go unnoticed.
			ofCommands := regexp.MustCompile(`^REPRISE_(CLIENT_|BOOTSTRAP|USER|PASSWORD_FILE)`)
			for _, e := range pod.Containers[0].Env {
				ofNode := strings.HasPrefix(e.Name, "REPRISE_") && !ofCommands.MatchString(e.Name)
				if ofNode && e.Name != "REPRISE_CONFIG" && !strings.Contains(got.Output, "# from "+e.Name+"\n") {
					t.Errorf("%s has no effect:\n%s", e.Name, got.Output)
				}
			}
		})
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	const (
		tls     = "tls.secretName=a,"
		auth    = "auth.enabled=true,auth.secretName=a,"
		outside = "outside.enabled=true,outside.host=a{pod},"
	)
	for values, want := range map[string]string{
		"replicas=3":                   "accept that with insecure=true",
		tls + "inside.clientAuth=none": "accept that with insecure=true",
		tls + auth + "inside.security=PLAINTEXT+SASL_SSL":   "accept that with insecure=true",
		tls + auth + outside + "outside.security=PLAINTEXT": "accept that with insecure=true",
		tls + auth + "settings.peer-auth=optional":          "accept that with insecure=true",
		tls + "settings.insecure=true":                      "see the value insecure",
		tls + "monitoring.podMonitor.enabled=true":          "Prometheus needs a token",
		"replica=5":                                 "replica",
		"replicas=0":                                "replicas",
		"shrinkTo=2":                                "shrinkTo differs",
		tls + "inside.security=PLAINTEXT":           "no listener would use",
		"fullnameOverride=1st":                      "cannot name the pods",
		"podLabels.app=a":                           "the label app",
		"settings.join=a":                           "settings.join: the chart sets this flag",
		"recoverFrom={0}":                           "needs createCluster=false",
		"recoverFrom={3},createCluster=false":       "there is no pod 3",
		tls + "tls.certManager.issuerRef.name=a":    "either tls.secretName or",
		tls + "inside.clientAuth=requested":         "needs auth.enabled",
		tls + "inside.security=SASL_SSL":            "needs auth.enabled",
		"inside.security=SSL":                       "needs tls.secretName",
		"inside.clientAuth=required":                "without TLS",
		"auth.enabled=true":                         "needs auth.secretName",
		"auth.secretName=a":                         "no effect without auth.enabled",
		auth:                                        "the schema registry needs TLS",
		tls + auth + "auth.oauth.kubernetes=true":   "needs an issuer",
		tls + auth + "auth.oauth.issuer=a":          "either auth.oauth.jwksUrl or",
		"racks.list={a,b}":                          "2 racks for 3 pods",
		"racks.list={a,b,c},racks.fromZone=true":    "either racks.fromZone or",
		"outside.enabled=true":                      "either outside.host or",
		"outside.enabled=true,outside.hosts={a,b}":  "2 hosts for 3 pods",
		tls + "outside.enabled=true,outside.host=a": "a host of its own",
		outside: "would have no TLS",
		tls + outside + "outside.type=NodePort,outside.loadBalancerClass=a": "no effect with outside.type=NodePort",
		tls + auth + "auth.users[0].name=admin,auth.users[0].secretName=a":  "is auth.admin",
	} {
		t.Run(values, func(t *testing.T) {
			t.Parallel()
			wantRefused(t, want, "--set", values)
		})
	}
	wantRefused(t, "needs Kubernetes 1.35", "--set", "racks.fromZone=true", "--kube-version", "1.34.0")
}

func wantRefused(t *testing.T, want string, args ...string) {
	t.Helper()
	got := processtest.Run(t, template(t, args...), "")
	if got.Code == 0 || !strings.Contains(got.Errors, want) {
		t.Errorf("exit code %d, want an error with %q:\n%s", got.Code, want, got.Errors)
	}
}

func TestServicesMatchAdvertisedPorts(t *testing.T) {
	r := render(t, "--values", "testdata/node-ports.yaml")
	for i := range 3 {
		service := r[fmt.Sprintf("Service/reprise-%d-outside", i)]
		settings := r["ConfigMap/reprise-pods"].Data[fmt.Sprintf("reprise-%d.yaml", i)]
		if len(service.Spec.Ports) != 1 || !strings.Contains(settings, fmt.Sprintf(`:%d"`, service.Spec.Ports[0].NodePort)) {
			t.Errorf("pod %d has the ports %+v, and the settings\n%s", i, service.Spec.Ports, settings)
		}
	}
}

func TestOnlyNamedPodsReachTheMetrics(t *testing.T) {
	for want, args := range map[string][]string{
		"[{[{9092} {8081}] []} {[{9640}] [map[podSelector:map[]]]}]": {"--values", "testdata/mutual-tls.yaml"},
		"[{[{9092} {8081}] []}]":                             {"--values", "testdata/mutual-tls.yaml", "--set-json", "networkPolicy.metricsFrom=[]"},
		"{[{9094}] []} {[{9640}] [map[podSelector:map[]]]}]": {"--values", "testdata/load-balancers.yaml"},
		"map[team:shop]]]]} {[{9640}] [map[namespaceSelector:map[matchLabels:map[team:monitoring]]]]}]": {"--values", "testdata/metrics-token.yaml"},
	} {
		if got := fmt.Sprint(render(t, args...)["NetworkPolicy/reprise"].Spec.Ingress); !strings.HasSuffix(got, want) {
			t.Errorf("%q: the rules are %s, want them to end in %s", args, got, want)
		}
	}
}

// A rule that admits all clients would undo the policies with which an operator guards an insecure cluster.
func TestInsecureClusterGetsNoOpenPolicy(t *testing.T) {
	if policy, exists := render(t, "--set", "insecure=true")["NetworkPolicy/reprise"]; exists {
		t.Errorf("the chart has the rules %v", policy.Spec.Ingress)
	}
	limited := render(t, "--set", "insecure=true", "--set-json", `networkPolicy.clientsFrom=[{"podSelector": {"matchLabels": {"team": "shop"}}}]`)
	if rules := fmt.Sprint(limited["NetworkPolicy/reprise"].Spec.Ingress); !strings.Contains(rules, "team:shop") {
		t.Errorf("with clientsFrom, the rules are %s", rules)
	}
}

// A node reads its settings file only when it starts.
func TestChangedRackRestartsPods(t *testing.T) {
	before := render(t, "--set", "insecure=true,racks.list={a,b,c}")["StatefulSet/reprise"].Spec.Template
	after := render(t, "--set", "insecure=true,racks.list={a,b,d}")["StatefulSet/reprise"].Spec.Template
	if reflect.DeepEqual(before, after) {
		t.Error("the pods' template has not changed")
	}
}

func TestJournalHasAVolume(t *testing.T) {
	r := render(t, "--values", "testdata/journal.yaml", "--set", "recoverFrom={1},createCluster=false")
	if claims := r["StatefulSet/reprise"].Spec.Claims; len(claims) != 2 || claims[1].Metadata.Name != "journal" {
		t.Errorf("the claims are %+v", claims)
	}
	if volumes := r["Pod/reprise-1-recover"].Spec.Volumes; len(volumes) < 2 || volumes[1].Claim.Name != "journal-reprise-1" {
		t.Errorf("the pod for a recovery has the volumes %+v", volumes)
	}
}

func TestRecoveryStopsNodes(t *testing.T) {
	r := render(t, "--values", "testdata/users.yaml", "--set", "recoverFrom={1},createCluster=false")
	if n := r["StatefulSet/reprise"].Spec.Replicas; n != 0 {
		t.Errorf("%d nodes run", n)
	}
	if _, there := r["Job/reprise-users"]; there {
		t.Error("helm would wait for a Job that needs the nodes")
	}
	pod := r["Pod/reprise-1-recover"]
	if len(pod.Spec.Volumes) == 0 || pod.Spec.Volumes[0].Claim.Name != "data-reprise-1" || pod.Metadata.Labels["app"] != "" {
		t.Errorf("the pod must have the survivor's volume, and not count as a node: %+v", pod)
	}
}

func TestMonitoringHasTheShippedFiles(t *testing.T) {
	r := render(t, "--values", "testdata/platform.yaml")
	var rules struct{ Groups any }
	if err := yaml.Unmarshal([]byte(readFile(t, deploy+"monitoring/alerts.yml")), &rules); err != nil {
		t.Fatal(err)
	}
	if got := r["PrometheusRule/reprise"].Spec.Groups; !reflect.DeepEqual(got, rules.Groups) {
		t.Errorf("the rules differ from alerts.yml: %v", got)
	}
	dashboard := r["ConfigMap/reprise-dashboard"].Data["reprise.json"]
	if !json.Valid([]byte(dashboard)) || dashboard != readFile(t, deploy+"monitoring/dashboard.json") {
		t.Errorf("the dashboard differs from dashboard.json:\n%s", dashboard)
	}
}

// The Job creates users and ACLs on a real node. When it runs again, it takes a changed password from its Secret,
// and revokes what has left the values.
func TestJobCreatesUsers(t *testing.T) {
	t.Parallel()
	r := render(t, "--values", "testdata/users.yaml", "--set", "replicas=1")
	address := processtest.FreeAddress(t)
	monitor := processtest.FreeAddress(t)
	k := newKubelet(t, r)
	k.addresses = []string{
		"reprise-0.reprise.test.svc:9092", address,
		"reprise.test.svc:9092", address,
		"0.0.0.0:9092", address,
		"0.0.0.0:9640", monitor,
		"0.0.0.0:8081", processtest.FreeAddress(t),
	}
	pod := r["StatefulSet/reprise"].Spec.Template.Spec
	node := k.command(t, "reprise-0", pod, pod.Containers[0])
	running := processtest.Launch(t, filepath.Join(t.TempDir(), "node.log"), node)
	// inPod stands for "kubectl exec".
	inPod := func(args ...string) processtest.Outcome {
		command := processtest.Reprise.Command(t, args...)
		command.Env = node.Env
		return processtest.Run(t, command, "")
	}
	processtest.Await(t, "a topic", func() error {
		if got := inPod("topic", "create", "orders"); got.Code != 0 {
			return fmt.Errorf("%+v; the node has printed:\n%s", got, running.Printed())
		}
		return nil
	})

	if r["Job/reprise-users"].Spec.Template.Metadata.Labels["app"] != "" {
		t.Error("the Job's pod counts as a node")
	}
	for _, step := range []struct{ values, password, refusal string }{
		{"{}", "first", ""},
		{"{}", "second", ""},
		{`{"auth": {"acls": []}}`, "second", "TOPIC_AUTHORIZATION_FAILED"},
		{`{"auth": {"acls": [], "users": []}}`, "second", "SASL_AUTHENTICATION_FAILED"},
	} {
		folder := t.TempDir()
		values, password := filepath.Join(folder, "values.yaml"), filepath.Join(folder, "password")
		if err := errors.Join(os.WriteFile(values, []byte(step.values), 0o600), os.WriteFile(password, []byte(step.password), 0o600)); err != nil {
			t.Fatal(err)
		}
		k.files["shop-login"]["password"] = step.password
		job := render(t, "--values", "testdata/users.yaml", "--values", values)["Job/reprise-users"].Spec.Template.Spec
		processtest.Must(t, k.command(t, "reprise-users", job, job.Containers[0]), "")
		got := inPod("produce", "--topic=orders", "--user=shop", "--password-file", password, "hello")
		if (got.Code == 0) != (step.refusal == "") || !strings.Contains(got.Errors, step.refusal) {
			t.Errorf("with the values %s and the %s password: %+v", step.values, step.password, got)
		}
	}
}
