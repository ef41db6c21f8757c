//go:build linux

package deployed_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
)

// startControlPlane starts Kubernetes without machines, and CoreDNS. It returns the kubeconfig, which it also makes the
// default of kubectl and Helm.
func startControlPlane(t *testing.T) (kubeconfig string) {
	step(t, "starting the control plane")
	token := rand.Text()
	certificate, key := selfSigned(t, "apiserver", "IP:"+hostIP)
	kubeconfig = fmt.Sprintf(clientConfig, hostIP, run(t, "base64", "--wrap", "0", certificate), token)
	file := write(t, "kubeconfig", kubeconfig)
	t.Setenv("KUBECONFIG", file)
	etcd := start(t, "etcd", "etcd", "--data-dir", t.TempDir(), "--unsafe-no-fsync")
	server := start(t, "apiserver", "kube-apiserver", "--etcd-servers", "http://127.0.0.1:2379",
		"--advertise-address", hostIP, "--tls-cert-file", certificate, "--tls-private-key-file", key,
		"--token-auth-file", write(t, "tokens", token+",admin,1,system:masters\n"), "--authorization-mode", "RBAC",
		"--service-account-issuer", "https://kubernetes.default.svc", "--service-account-key-file", certificate, "--service-account-signing-key-file", key,
		"--service-cluster-ip-range", "10.96.0.0/24", "--kubelet-preferred-address-types", "InternalIP")
	await(t, "the API server", succeeds("kubectl", "get", "--raw", "/readyz"), etcd, server)
	// An emulated kubelet may be late with its heartbeat, and the stand-ins send none.
	start(t, "controllers", "kube-controller-manager", "--kubeconfig", file, "--leader-elect=false", "--secure-port", "0",
		"--node-monitor-grace-period", "24h")
	start(t, "scheduler", "kube-scheduler", "--kubeconfig", file, "--leader-elect=false", "--secure-port", "0")
	start(t, "coredns", "coredns", "-conf", write(t, "Corefile", fmt.Sprintf(dnsConfig, file)))
	return kubeconfig
}

// selfSigned writes a certificate, which is its own CA, and its key.
func selfSigned(t *testing.T, name, alternativeNames string) (certificate, key string) {
	certificate = inTest(t, name+".crt")
	key = inTest(t, name+".key")
	run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
		"-subj", "/CN="+name, "-addext", "subjectAltName="+alternativeNames, "-out", certificate, "-keyout", key)
	return certificate, key
}

// addVolumes gives each machine local volumes, in /volumes. They are enough for all tests, although none is used twice.
func addVolumes(t *testing.T, machines []string) {
	objects := []string{storageClass}
	for _, machine := range machines {
		for n := 1; n <= volumesPerMachine; n++ {
			objects = append(objects, fmt.Sprintf(localVolume, n, machine))
		}
	}
	feed(t, strings.Join(objects, "---"), "kubectl", "create", "--filename", "-")
}

// enterNamespace creates a namespace that admits only restricted pods, and makes it the default.
// It returns the cluster that a release named reprise has there.
func enterNamespace(t *testing.T, name string) *cluster {
	run(t, "kubectl", "create", "namespace", name)
	run(t, "kubectl", "label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
	run(t, "kubectl", "config", "set-context", "--current", "--namespace", name)
	t.Cleanup(func() {
		write(t, "events.log", run(t, "kubectl", "events"))
		write(t, "objects.log", run(t, "kubectl", "describe", "all,pvc,pdb"))
	})
	c := new(cluster)
	for i := range nodes {
		c.addresses = append(c.addresses, fmt.Sprintf("reprise-%d.reprise.%s.svc:9092", i, name))
	}
	return c
}

const volumesPerMachine = 6

const clientConfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://%s:6443", certificate-authority-data: "%s"}}]
users: [{name: admin, user: {token: "%s"}}]
`

// dnsConfig has no cache for the cluster's names, like the one that kubeadm writes. No other name exists.
const dnsConfig = `
cluster.local {
	errors
	kubernetes {
		kubeconfig "%s" test
		ttl 30
	}
}
. {
	template ANY ANY {
		rcode NXDOMAIN
	}
}
`

const storageClass = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
`

const localVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[2]s-volume-%[1]d}
spec:
  capacity: {storage: 50Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: /volumes/%[1]d}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[2]s]}]}]
`
