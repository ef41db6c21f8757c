//go:build linux

package deployed_test

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	podNetwork = "10.88.0.0/24"
	// volumes is enough for all tests, because no volume is used twice.
	volumes = 12
)

// startKubernetes starts a cluster of one machine, which has the images reprise:old and reprise:today.
// The control plane and CoreDNS run on the host, where they are fast.
func startKubernetes(t *testing.T) *machine {
	kubeconfig, servers := startControlPlane(t)
	m := boot(t, 1, 4096, map[string]string{
		"kubelet":   inFolder("kube/bin/kubelet"),
		"old.tar":   nodeImage(t, old),
		"today.tar": nodeImage(t, today),
		"pause.tar": image(t, "pause:local", inFolder("guest/busybox"), `"Entrypoint": ["busybox", "sleep", "1000000"]`),
	})[0]
	run(t, "ip", "route", "replace", podNetwork, "via", m.ip)

	step(t, "starting containerd and the kubelet")
	m.put(t, "/etc/kubeconfig", kubeconfig)
	m.put(t, "/etc/cni/net.d/pods.conflist", fmt.Sprintf(networkConfig, podNetwork))
	m.put(t, "/etc/containerd/config.toml", containerdConfig)
	m.put(t, "/etc/kubelet.yaml", fmt.Sprintf(kubeletConfig, hostIP))
	m.run(t,
		fmt.Sprintf("mkdir -p /volumes/{1..%d}", volumes),
		"systemctl set-environment GOGC=400",
		"systemctl start containerd",
		"systemd-run --unit kubelet /mnt/kubelet --housekeeping-interval 5m --config /etc/kubelet.yaml --kubeconfig /etc/kubeconfig --node-ip "+m.ip,
		"ls /mnt/*.tar | xargs -n 1 -P 3 ctr --namespace k8s.io images import")
	objects := []string{storageClass}
	for n := 1; n <= volumes; n++ {
		objects = append(objects, fmt.Sprintf(localVolume, n, m.name))
	}
	feed(t, strings.Join(objects, "---"), "kubectl", "create", "--filename", "-")
	await(t, "the kubelet", succeeds("kubectl", "wait", "node/"+m.name, "--for", "condition=Ready", "--timeout", "5s"), servers...)
	return m
}

// startControlPlane returns the kubeconfig, which it also makes the default of kubectl and Helm.
func startControlPlane(t *testing.T) (kubeconfig string, servers []*process) {
	step(t, "starting the control plane")
	token := rand.Text()
	certificate, key := selfSigned(t, "apiserver", "IP:"+hostIP)
	kubeconfig = fmt.Sprintf(clientConfig, hostIP, run(t, "base64", "--wrap", "0", certificate), token)
	file := write(t, "kubeconfig", kubeconfig)
	t.Setenv("KUBECONFIG", file)
	servers = append(servers,
		start(t, "etcd", "etcd", "--data-dir", t.TempDir(), "--unsafe-no-fsync"),
		start(t, "apiserver", "kube-apiserver", "--etcd-servers", "http://127.0.0.1:2379",
			"--advertise-address", hostIP, "--tls-cert-file", certificate, "--tls-private-key-file", key,
			"--token-auth-file", write(t, "tokens", token+",admin,1,system:masters\n"), "--authorization-mode", "RBAC",
			"--service-account-issuer", "https://kubernetes.default.svc", "--service-account-key-file", certificate, "--service-account-signing-key-file", key,
			"--service-cluster-ip-range", "10.96.0.0/24", "--kubelet-preferred-address-types", "InternalIP"))
	await(t, "the API server", succeeds("kubectl", "get", "--raw", "/readyz"), servers...)
	servers = append(servers,
		// An emulated kubelet may be late with its heartbeat, which must not evict the pods.
		start(t, "controllers", "kube-controller-manager", "--kubeconfig", file, "--leader-elect=false", "--secure-port", "0",
			"--node-monitor-grace-period", patience.String()),
		start(t, "scheduler", "kube-scheduler", "--kubeconfig", file, "--leader-elect=false", "--secure-port", "0"),
		start(t, "coredns", "coredns", "-conf", write(t, "Corefile", fmt.Sprintf(dnsConfig, file))))
	return kubeconfig, servers
}

// selfSigned writes a certificate, which is its own CA, and its key.
func selfSigned(t *testing.T, name, alternativeNames string) (certificate, key string) {
	certificate = inTest(t, name+".crt")
	key = inTest(t, name+".key")
	run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
		"-subj", "/CN="+name, "-addext", "subjectAltName="+alternativeNames, "-out", certificate, "-keyout", key)
	return certificate, key
}

// nodeImage stands in for the Dockerfile, whose first stage needs an image from a registry. It has the settings of
// the last stage, and the package's binary.
func nodeImage(t *testing.T, r release) string {
	return image(t, "reprise:"+r.name, r.unpacked("usr/bin/reprise"),
		`"User": "10001:10001", "WorkingDir": "/data", "Entrypoint": ["reprise"], "Cmd": ["serve"]`)
}

// image writes an archive like that of 'docker save', with one program in /usr/bin.
func image(t *testing.T, name, program, settings string) string {
	scratch := t.TempDir()
	in := func(name string) string { return filepath.Join(scratch, name) }
	run(t, "install", "-D", program, in("root/usr/bin/"+filepath.Base(program)))
	run(t, "tar", "--create", "--file", in("layer.tar"), "--directory", in("root"), "usr")
	layer, err := os.ReadFile(in("layer.tar"))
	must(t, err)
	config := fmt.Sprintf(`{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/usr/bin"], %s},
		"rootfs": {"type": "layers", "diff_ids": ["sha256:%x"]}}`, settings, sha256.Sum256(layer))
	manifest := fmt.Sprintf(`[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, name)
	must(t, os.WriteFile(in("config.json"), []byte(config), 0o644))
	must(t, os.WriteFile(in("manifest.json"), []byte(manifest), 0o644))
	run(t, "tar", "--create", "--file", in("image.tar"), "--directory", scratch, "manifest.json", "config.json", "layer.tar")
	return in("image.tar")
}

// enterNamespace creates a namespace that admits only restricted pods, and makes it the default until the test ends.
func enterNamespace(t *testing.T, m *machine) (name string) {
	name = strings.ToLower(filepath.Base(t.Name()))
	run(t, "kubectl", "create", "namespace", name)
	run(t, "kubectl", "label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
	run(t, "kubectl", "config", "set-context", "--current", "--namespace", name)
	// The kubelet deletes the log of a pod with the pod, so a second link keeps each.
	keeper := "keep-logs-" + name
	m.put(t, "/root/"+keeper, fmt.Sprintf("mkdir -p /root/logs; while sleep 10; do cp -lrf /var/log/pods/%s_* /root/logs; done", name))
	m.run(t, "systemd-run --property StandardError=null --unit "+keeper+" sh /root/"+keeper)
	t.Cleanup(func() {
		write(t, "pods.log", m.run(t, "systemctl stop "+keeper, "tail -n +1 /root/logs/"+name+"_*/*/*.log || true"))
		write(t, "events.log", run(t, "kubectl", "events"))
		write(t, "objects.log", run(t, "kubectl", "describe", "all,pvc,pdb"))
		run(t, "kubectl", "uncordon", m.name)
		run(t, "kubectl", "delete", "namespace", name, "--wait=false")
	})
	return name
}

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

const networkConfig = `{"cniVersion": "1.0.0", "name": "pods", "plugins": [
	{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "%s"}}]}`

const containerdConfig = `
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:local"
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc = {runtime_type = "io.containerd.runc.v2", options = {BinaryName = "crun"}}
`

// kubeletConfig lets everybody in, because only the test can reach the machine.
const kubeletConfig = `
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
localStorageCapacityIsolation: false
clusterDNS: [%s]
clusterDomain: cluster.local
resolvConf: ""
runtimeRequestTimeout: 10m
makeIPTablesUtilChains: false
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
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
metadata: {name: volume-%[1]d}
spec:
  capacity: {storage: 50Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: /volumes/%[1]d}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[2]s]}]}]
`
