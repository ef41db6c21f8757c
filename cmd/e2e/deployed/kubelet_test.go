//go:build linux

package deployed_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

const podNetwork = "10.88.0.0/24"

// startKubelet adds an emulated machine to Kubernetes, which has the image reprise:today.
func startKubelet(t *testing.T, kubeconfig string) {
	m := boot(t, 4096, map[string]string{
		"kubelet":   inFolder("kube/bin/kubelet"),
		"today.tar": nodeImage(t),
		"pause.tar": image(t, "pause:local", inFolder("guest/busybox"), `"Entrypoint": ["busybox", "sleep", "1000000"]`),
	})
	run(t, "ip", "route", "replace", podNetwork, "via", machineIP)

	step(t, "starting containerd and the kubelet")
	m.put(t, "/etc/kubeconfig", kubeconfig)
	m.put(t, "/etc/cni/net.d/pods.conflist", fmt.Sprintf(networkConfig, podNetwork))
	m.put(t, "/etc/containerd/config.toml", containerdConfig)
	m.put(t, "/etc/kubelet.yaml", fmt.Sprintf(kubeletConfig, hostIP))
	m.run(t,
		fmt.Sprintf("mkdir -p /volumes/{1..%d}", volumesPerMachine),
		"systemctl set-environment GOGC=400",
		// The start of a pod must not take the one processor from the other pods.
		"systemctl set-property system.slice CPUWeight=20",
		"systemctl start containerd",
		"systemd-run --unit kubelet /mnt/kubelet --housekeeping-interval 5m --config /etc/kubelet.yaml --kubeconfig /etc/kubeconfig --node-ip "+machineIP,
		"ls /mnt/*.tar | xargs -n 1 ctr --namespace k8s.io images import")
	addVolumes(t, []string{machineName})
	await(t, "the kubelet", succeeds("kubectl", "wait", "node/"+machineName, "--for", "condition=Ready", "--timeout", "5s"))
	t.Cleanup(func() { write(t, "pods.log", m.run(t, "tail -n +1 /var/log/pods/*/*/*.log || true")) })
}

// nodeImage stands in for the Dockerfile, whose first stage needs an image from a registry. It has the settings of
// the last stage, and the package's binary.
func nodeImage(t *testing.T) string {
	return image(t, "reprise:today", today.unpacked("usr/bin/reprise"),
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
