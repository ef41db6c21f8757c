//go:build linux

package chart

import (
	"cmp"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

type podSpec struct {
	Containers []container
	Volumes    []struct {
		Name      string
		source    `yaml:",inline"`
		Projected struct{ Sources []source }
		Claim     struct {
			Name string `yaml:"claimName"`
		} `yaml:"persistentVolumeClaim"`
	}
}

// source is where the files of a volume come from.
type source struct {
	Secret    reference
	ConfigMap reference             `yaml:"configMap"`
	Token     struct{ Path string } `yaml:"serviceAccountToken"`
}

type reference struct {
	Name       string
	SecretName string `yaml:"secretName"`
	Items      []struct{ Key, Path string }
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
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

// kubelet turns containers into local commands.
type kubelet struct {
	// files has the contents of Secrets and ConfigMaps, by name and key.
	files map[string]map[string]string
	// addresses has pairs of an address in the release, and the local one to use instead.
	addresses []string
}

// newKubelet has the release's ConfigMaps, and the Secrets that the files in testdata name. As
// cert-manager would, it issues the release's Certificate for exactly the names that are asked for.
func newKubelet(t *testing.T, r release) *kubelet {
	t.Helper()
	authority, err := tlstest.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	issue := func(names, addresses []string) map[string]string {
		files, err := authority.Issue("node", func(c *x509.Certificate) {
			c.DNSNames = names
			for _, address := range addresses {
				c.IPAddresses = append(c.IPAddresses, net.ParseIP(address))
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		return map[string]string{"tls.crt": readFile(t, files.Cert), "tls.key": readFile(t, files.Key), "ca.crt": readFile(t, files.CA)}
	}
	own := issue([]string{"*.reprise.test.svc"}, nil)
	k := &kubelet{files: map[string]map[string]string{
		"own-tls":          own,
		"public-tls":       issue([]string{"*.kafka.example.org"}, nil),
		"reprise-auth":     {"peer-secret": "hush", "admin-password": "hush-admin"},
		"metrics":          {"token": "hush-metrics"},
		"shop-login":       {"password": "hush-shop"},
		"kube-root-ca.crt": {"ca.crt": own["ca.crt"]},
	}}
	for _, o := range r {
		switch o.Kind {
		case "ConfigMap":
			k.files[o.Metadata.Name] = o.Data
		case "Certificate":
			k.files[o.Spec.SecretName] = issue(o.Spec.DNSNames, o.Spec.IPAddresses)
		}
	}
	return k
}

// command returns the command of a container in a pod of the given name. A new folder stands for the container's root.
func (k *kubelet) command(t *testing.T, name string, pod podSpec, c container) *exec.Cmd {
	t.Helper()
	root := t.TempDir()
	local := slices.Clone(k.addresses)
	for _, mount := range c.Mounts {
		local = append(local, mount.Path+"/", root+mount.Path+"/")
		for file, text := range k.volume(t, pod, mount.Name) {
			path := filepath.Join(root, mount.Path, file)
			if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	fields := map[string]string{
		"metadata.name":      name,
		"metadata.namespace": namespace,
		"metadata.labels['topology.kubernetes.io/zone']": "zone-of-" + name,
	}
	variables := []string{"$$", "$"}
	expand := func(text string) string {
		return strings.NewReplacer(local...).Replace(strings.NewReplacer(variables...).Replace(text))
	}
	command := processtest.Reprise.Command(t)
	command.Env = []string{"REPRISE_VOLATILE=true"} // the temporary folder may be in memory
	for _, e := range c.Env {
		value := expand(e.Value + fields[e.ValueFrom.FieldRef.FieldPath])
		variables = append(variables, "$("+e.Name+")", value)
		command.Env = append(command.Env, e.Name+"="+value)
	}
	for _, arg := range c.Args {
		command.Args = append(command.Args, expand(arg))
	}
	return command
}

// volume returns the files of a pod's volume by name.
func (k *kubelet) volume(t *testing.T, pod podSpec, name string) map[string]string {
	t.Helper()
	var sources []source
	for _, v := range pod.Volumes {
		if v.Name == name {
			sources = append(v.Projected.Sources, v.source)
		}
	}
	if sources == nil && name != "data" && name != "journal" { // these two are claims of the StatefulSet
		t.Fatalf("the pod has no volume %q", name)
	}
	files := map[string]string{}
	for _, s := range sources {
		if s.Token.Path != "" {
			files[s.Token.Path] = "hush-token"
		}
		items := slices.Concat(s.Secret.Items, s.ConfigMap.Items)
		for key, text := range k.files[cmp.Or(s.Secret.SecretName, s.Secret.Name, s.ConfigMap.Name)] {
			if len(items) == 0 {
				files[key] = text
			}
			for _, item := range items {
				if item.Key == key {
					files[item.Path] = text
				}
			}
		}
	}
	return files
}
