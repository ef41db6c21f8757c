//go:build linux

package deployed_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

const chart = "../../reprise/deploy/chart"

var losses = flag.Bool("losses", false, "let the cluster under the real kubelet lose a volume, and then its majority; this takes minutes")

// TestKubernetes has real controllers, and stand-ins for the kubelets of three machines. Under emulation, three pods and
// a kubelet leave no time for the clients of verify.
func TestKubernetes(t *testing.T) {
	needFolder(t)
	startControlPlane(t)
	startStandIns(t)
	t.Run("upgrade", upgradeManifest)
	t.Run("new", startChart)
}

// upgradeManifest installs the manifest of 0.6, and lets the chart take it over.
func upgradeManifest(t *testing.T) {
	c := enterNamespace(t, "upgrade")
	c.load = nativeLoad
	step(t, "applying the manifest of 0.6")
	manifest, err := os.ReadFile(inFolder("old/cmd/reprise/deploy/kubernetes.yaml"))
	must(t, err)
	feed(t, strings.Replace(string(manifest), "reprise:dev", "reprise:old", 1), "kubectl", "apply", "--filename", "-")
	awaitRollout(t)
	c.wantRelease(t, old)
	c.createTopic(t)
	c.verify(t, "upgrade", func() {
		step(t, "upgrading to the chart")
		helm(t, "--take-ownership", "--force-conflicts", "--set", "insecure=true,createCluster=false")
		awaitRollout(t)
		c.wantRelease(t, today)
	})
}

// startChart installs the chart with TLS and users. Then it does what an upgrade of machines with local disks does.
func startChart(t *testing.T) {
	c := enterNamespace(t, "new")
	c.load = nativeLoad
	step(t, "installing the chart")
	certificate, key := selfSigned(t, "reprise", "DNS:*.reprise.new.svc,DNS:reprise.new.svc")
	adminPassword := write(t, "admin-password", rand.Text())
	shopPassword := write(t, "shop-password", rand.Text())
	createSecret := func(name string, flags ...string) {
		run(t, append([]string{"kubectl", "create", "secret", "generic", name}, flags...)...)
	}
	createSecret("tls", "--from-file=tls.crt="+certificate, "--from-file=tls.key="+key, "--from-file=ca.crt="+certificate)
	createSecret("auth", "--from-file="+adminPassword, "--from-literal=peer-secret="+rand.Text()+rand.Text())
	createSecret("shop", "--from-file=password="+shopPassword)
	// Helm returns when the Job has created the users. Like an application, the test does not wait for all pods.
	helm(t, "--values", write(t, "values.yaml", secured))
	c.login = []string{"--tls-ca", certificate, "--user", "admin", "--password-file", adminPassword}
	c.createTopic(t)
	c.verify(t, "lost-volume", func() {
		c.wantRelease(t, today)
		loseVolume(t, c)
	})

	c.login = []string{"--tls-ca", certificate, "--user", "shop", "--password-file", shopPassword}
	c.wantRecords(t)
	_, err := attempt("", c.command("reprise", "produce", "--topic", topic, "forbidden")...)
	if err == nil || !strings.Contains(err.Error(), "User:shop") {
		t.Fatalf("shop may only read, but its write ends with: %v", err)
	}
}

const secured = `
tls: {secretName: tls}
auth:
  enabled: true
  secretName: auth
  users: [{name: shop, secretName: shop}]
  acls: [{principal: "User:shop", operation: [read], topic: orders}]
`

// nativeLoad has all workloads.
var nativeLoad = []string{"--rate", "100"}

// TestKubelet installs the chart under a real kubelet, which also enforces the pods' limits and security settings.
func TestKubelet(t *testing.T) {
	needFolder(t)
	startKubelet(t, startControlPlane(t))
	c := enterNamespace(t, "real")
	step(t, "installing the chart")
	helm(t, "--set", "insecure=true,onePodPerMachine=false,resources.requests.cpu=300m,settings.election-timeout="+electionTimeout)
	awaitRollout(t)
	c.createTopic(t)
	c.wantRelease(t, today)
	c.wantRecords(t)
	restarts := run(t, "kubectl", "get", "pods", "--selector", "app=reprise", "--output", "jsonpath={..restartCount}")
	if restarts != "0 0 0" {
		t.Errorf("the pods' restarts are %q", restarts)
	}
	if *losses {
		loseVolume(t, c)
		loseMajority(t, c)
	}
}

// loseVolume evicts a pod whose volume goes with it, and evicts the next pod as soon as Kubernetes allows that.
// Only the pods' readiness and the disruption budget hold the second eviction back, and no command of Reprise helps.
func loseVolume(t *testing.T, c *cluster) {
	awaitRollout(t)
	before := c.awaitWhole(t)
	step(t, "reprise-2 loses its volume")
	lost := field(t, "reprise-2", "metadata.uid")
	// The claim stays until its pod is gone.
	run(t, "kubectl", "delete", "pvc", "data-reprise-2", "--wait=false")
	await(t, "the first eviction", func() error { return evict(t, "reprise-2") })
	if err := evict(t, "reprise-1"); err == nil || !strings.Contains(err.Error(), "disruption budget") {
		t.Fatalf("the disruption budget should refuse a second eviction, but the result is: %v", err)
	}
	awaitEnd(t, "reprise-2", lost)
	await(t, "a new reprise-2", succeeds("kubectl", "wait", "pod/reprise-2", "--for", "condition=PodScheduled"))

	// As after 'kubectl drain', the next pod cannot come back before its machine is uncordoned.
	machine := field(t, "reprise-1", "spec.nodeName")
	next := field(t, "reprise-1", "metadata.uid")
	run(t, "kubectl", "cordon", machine)
	await(t, "the second eviction", func() error { return evict(t, "reprise-1") })
	step(t, "Kubernetes has evicted reprise-1")
	awaitEnd(t, "reprise-1", next)
	c.wantOneDown(t, 1)
	step(t, "all partitions work without reprise-1")
	run(t, "kubectl", "uncordon", machine)
	awaitRollout(t)
	c.wantReplaced(t, 2, before)
}

// loseMajority follows the runbook for a cluster of which only one volume survives. That volume has all records,
// because no client has written since the cluster was last whole.
func loseMajority(t *testing.T, c *cluster) {
	before := c.awaitWhole(t)
	step(t, "recovering from the volume of reprise-0")
	helm(t, "--reuse-values", "--set", "createCluster=false", "--set-json", "recoverFrom=[0]")
	run(t, "kubectl", "wait", "pod", "--selector", "app=reprise", "--for", "delete", "--timeout", "5m")
	run(t, "kubectl", "wait", "pod", "reprise-0-recover", "--for", "condition=Ready", "--timeout", "5m")
	step(t, "%s", run(t, "kubectl", "exec", "reprise-0-recover", "--", "reprise", "recover", "--data", "/data/node", "--yes"))
	run(t, "kubectl", "delete", "pvc", "data-reprise-1", "data-reprise-2")
	helm(t, "--reuse-values", "--set-json", "recoverFrom=[]")
	awaitRollout(t)
	if c.awaitWhole(t).Cluster == before.Cluster {
		t.Error("the recovered cluster has kept its id")
	}
	c.produce(t)
	c.wantRecords(t)
}

// helm installs or upgrades the release, with today's image.
func helm(t *testing.T, args ...string) {
	t.Helper()
	command := []string{"helm", "upgrade", "--install", "reprise", chart, "--timeout", patience.String(), "--set", "image.tag=today"}
	run(t, append(command, args...)...)
}

func awaitRollout(t *testing.T) {
	t.Helper()
	run(t, "kubectl", "rollout", "status", "statefulset/reprise")
	step(t, "all pods are ready")
}

// evict asks the eviction API once.
func evict(t *testing.T, pod string) error {
	path := "/api/v1/namespaces/" + field(t, pod, "metadata.namespace") + "/pods/" + pod + "/eviction"
	eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod)
	_, err := attempt(eviction, "kubectl", "create", "--filename", "-", "--raw", path)
	return err
}

// awaitEnd waits until the pod with a uid is gone. Its successor has the same name.
func awaitEnd(t *testing.T, pod, uid string) {
	t.Helper()
	await(t, "the end of "+pod, func() error {
		if field(t, pod, "metadata.uid") == uid {
			return fmt.Errorf("the pod %s is still there", uid)
		}
		return nil
	})
}

// field returns a field of a pod, or "" if there is no such pod.
func field(t *testing.T, pod, path string) string {
	t.Helper()
	return run(t, "kubectl", "get", "pod", pod, "--ignore-not-found", "--output", "jsonpath={."+path+"}")
}
