//go:build linux

package deployed_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const chart = "../../reprise/deploy/chart"

func TestKubernetes(t *testing.T) {
	needFolder(t)
	m := startKubernetes(t)
	t.Run("upgrade", func(t *testing.T) { upgradeManifest(t, m) })
	t.Run("new", func(t *testing.T) { startChart(t, m) })
}

// upgradeManifest installs the manifest of 0.5, and lets the chart take it over.
func upgradeManifest(t *testing.T, m *machine) {
	c := podsIn(enterNamespace(t, m))
	step(t, "applying the manifest of 0.5")
	text, err := os.ReadFile(inFolder("old/cmd/reprise/deploy/kubernetes.yaml"))
	must(t, err)
	// The three pods have to fit on one machine with one processor.
	manifest := strings.NewReplacer("reprise:dev", "reprise:old", "cpu: 500m", "cpu: 100m").Replace(string(text))
	manifest = regexp.MustCompile(`(?m)^      affinity:\n(       .*\n)+`).ReplaceAllString(manifest, "")
	feed(t, manifest, "kubectl", "apply", "--filename", "-")
	awaitRollout(t)
	c.wantRelease(t, old)
	c.createTopic(t)
	c.verify(t, "upgrade", func() {
		step(t, "upgrading to the chart")
		helm(t, "--take-ownership", "--force-conflicts", "--set", "createCluster=false")
		awaitRollout(t)
		c.wantRelease(t, today)
	})
	wantNoRestart(t)
}

// startChart installs the chart with TLS and users. Then it does what an upgrade of machines with local disks does.
func startChart(t *testing.T, m *machine) {
	namespace := enterNamespace(t, m)
	c := podsIn(namespace)
	step(t, "installing the chart")
	certificate, key := selfSigned(t, "reprise", fmt.Sprintf("DNS:*.reprise.%[1]s.svc,DNS:reprise.%[1]s.svc", namespace))
	adminPassword := write(t, "admin-password", rand.Text())
	shopPassword := write(t, "shop-password", rand.Text())
	run(t, "kubectl", "create", "secret", "generic", "tls", "--from-file", "tls.crt="+certificate, "--from-file", "tls.key="+key, "--from-file", "ca.crt="+certificate)
	run(t, "kubectl", "create", "secret", "generic", "auth", "--from-file", adminPassword, "--from-literal", "peer-secret="+rand.Text()+rand.Text())
	run(t, "kubectl", "create", "secret", "generic", "shop", "--from-file", "password="+shopPassword)
	helm(t, "--values", write(t, "values.yaml", secured))
	awaitRollout(t)
	c.login = []string{"--tls-ca", certificate, "--user", "admin", "--password-file", adminPassword}
	c.createTopic(t)
	c.wantRelease(t, today)
	step(t, "the command in a pod says:\n%s", run(t, "kubectl", "exec", "reprise-0", "--", "reprise", "cluster", "status", "--timeout", "1m"))

	shop := &cluster{addresses: c.addresses, records: c.records, login: []string{"--tls-ca", certificate, "--user", "shop", "--password-file", shopPassword}}
	shop.wantRecords(t)
	_, err := attempt("", shop.command("reprise", "produce", "--topic", topic, "forbidden")...)
	if err == nil || !strings.Contains(err.Error(), "User:shop") {
		t.Fatalf("shop may only read, but its write ends with: %v", err)
	}

	c.verify(t, "lost-volume", func() { loseVolume(t, m, c) })
	wantNoRestart(t)
}

const secured = `
tls: {secretName: tls}
auth:
  enabled: true
  secretName: auth
  users: [{name: shop, secretName: shop}]
  acls: [{principal: "User:shop", operation: [read], topic: orders}]
`

// loseVolume evicts a pod whose volume goes with it, and evicts the next pod as soon as Kubernetes allows that.
// Only the pods' readiness and the disruption budget hold the second eviction back, and no command of Reprise helps.
func loseVolume(t *testing.T, m *machine, c *cluster) {
	before := c.awaitWhole(t)
	step(t, "reprise-2 loses its volume")
	lost := uid(t, "reprise-2")
	// The claim stays until its pod is gone.
	run(t, "kubectl", "delete", "pvc", "data-reprise-2", "--wait=false")
	await(t, "the first eviction", func() error { return evict("reprise-2") })
	if err := evict("reprise-1"); err == nil || !strings.Contains(err.Error(), "disruption budget") {
		t.Fatalf("the disruption budget should refuse a second eviction, but the result is: %v", err)
	}
	await(t, "a new reprise-2", func() error {
		got := run(t, "kubectl", "get", "pod", "reprise-2", "--ignore-not-found", "--output", "jsonpath={.metadata.uid} {.spec.nodeName}")
		if strings.HasPrefix(got, lost) || !strings.HasSuffix(got, m.name) {
			return fmt.Errorf("its uid and machine are %q", got)
		}
		return nil
	})

	// As in 'kubectl drain', the next pod cannot come back before the machine is uncordoned.
	run(t, "kubectl", "cordon", m.name)
	next := uid(t, "reprise-1")
	await(t, "the second eviction", func() error { return evict("reprise-1") })
	step(t, "Kubernetes has evicted reprise-1")
	await(t, "the end of reprise-1", func() error {
		if uid(t, "reprise-1") == next {
			return fmt.Errorf("the pod %s is still there", next)
		}
		return nil
	})
	c.wantOneDown(t, 1)
	step(t, "all partitions work without reprise-1")
	run(t, "kubectl", "uncordon", m.name)
	awaitRollout(t)
	c.wantReplaced(t, 2, before)
}

func podsIn(namespace string) *cluster {
	c := new(cluster)
	for i := range nodes {
		c.addresses = append(c.addresses, fmt.Sprintf("reprise-%d.reprise.%s.svc:9092", i, namespace))
	}
	return c
}

// helm installs or upgrades the release, with today's image.
func helm(t *testing.T, args ...string) {
	t.Helper()
	run(t, slices.Concat([]string{
		"helm", "upgrade", "--install", "reprise", chart, "--timeout", patience.String(),
		"--set", "image.tag=today,onePodPerMachine=false,resources.requests.cpu=100m,resources.requests.memory=256Mi",
	}, args)...)
}

func awaitRollout(t *testing.T) {
	t.Helper()
	run(t, "kubectl", "rollout", "status", "statefulset/reprise")
	step(t, "all pods are ready")
}

// evict asks the eviction API once.
func evict(pod string) error {
	namespace, err := attempt("", "kubectl", "config", "view", "--minify", "--output", "jsonpath={..namespace}")
	if err != nil {
		return err
	}
	eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod)
	_, err = attempt(eviction, "kubectl", "create", "--filename", "-", "--raw", "/api/v1/namespaces/"+namespace+"/pods/"+pod+"/eviction")
	return err
}

// uid tells a pod from its successors with the same name. It is empty if there is no such pod.
func uid(t *testing.T, pod string) string {
	return run(t, "kubectl", "get", "pod", pod, "--ignore-not-found", "--output", "jsonpath={.metadata.uid}")
}

// wantNoRestart checks that no node has crashed, or failed its liveness probe, in the present pods.
func wantNoRestart(t *testing.T) {
	t.Helper()
	got := run(t, "kubectl", "get", "pods", "--selector", "app=reprise", "--output", "jsonpath={..restartCount}")
	if got != "0 0 0" {
		t.Errorf("the pods' restarts are %q", got)
	}
}
