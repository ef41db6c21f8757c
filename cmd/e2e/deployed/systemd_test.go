//go:build linux

package deployed_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestSystemd runs one node of each cluster from the package. Its two peers are processes on the host, because a small
// host cannot emulate three busy machines.
func TestSystemd(t *testing.T) {
	needFolder(t)
	m := boot(t, 1024, map[string]string{"old.deb": inFolder(old.deb), "today.deb": inFolder(today.deb)})
	t.Run("upgrade", func(t *testing.T) { upgradePackage(t, m) })
	t.Run("new", func(t *testing.T) { startPackage(t, m) })
}

// upgradePackage follows the runbook from 0.6 to today's release.
func upgradePackage(t *testing.T, m *machine) {
	install(t, m, old)
	c, peers := startNodes(t, m, old, "")
	c.wantRelease(t, old)
	c.createTopic(t)
	c.verify(t, "upgrade", func() {
		step(t, "upgrading the package")
		const process = "systemctl show --property MainPID reprise"
		before := m.run(t, process)
		m.run(t, "dpkg --force-confold --install /mnt/today.deb")
		if after := m.run(t, process); after != before {
			t.Fatalf("the package has restarted the node: %s became %s", before, after)
		}
		c.awaitWhole(t)
		m.run(t, "sudo -u reprise reprise serve --config /etc/reprise/reprise.yaml --check", "systemctl restart reprise")
		for _, p := range peers {
			c.awaitWhole(t)
			step(t, "upgrading %s", p.name)
			must(t, p.interrupt())
			p.serve(t, today)
		}
		c.wantRelease(t, today)
	})
	wantNoCrash(t, m)
}

// startPackage starts a standalone node and then a cluster of today's release, in which the packaged node loses its disk.
func startPackage(t *testing.T, m *machine) {
	install(t, m, today)
	step(t, "starting a standalone node")
	// The shell connects once, and much sooner than the command can. It fails if systemctl has returned too early.
	got := m.run(t,
		"systemctl enable --now reprise",
		": </dev/tcp/127.0.0.1/9092",
		"reprise topic create first >&2",
		"reprise produce --topic first hello >&2",
		"systemctl restart reprise",
		"reprise consume --topic first --until-end",
		"systemctl stop reprise")
	if got != "hello\n" {
		t.Fatalf("consumed %q, want hello", got)
	}

	c, peers := startNodes(t, m, today, "empty-folder: replace\n")
	c.createTopic(t)
	c.wantRelease(t, today)
	c.verify(t, "lost-disk", func() {
		before := c.awaitWhole(t)
		step(t, "the node loses its data")
		m.run(t, "systemctl stop reprise", "rm -r /var/lib/reprise/node", "systemctl start reprise")
		await(t, "/readyz", func() error { return get("http://"+machineIP+":9640/readyz", time.Minute) })

		step(t, "the node is ready, so the next node stops")
		must(t, peers[0].interrupt())
		c.wantOneDown(t, 0)
		peers[0].serve(t, today)
		c.wantReplaced(t, 2, before)
	})
	wantNoCrash(t, m)
}

// install installs a release, without the settings and the data of an earlier test.
func install(t *testing.T, m *machine, r release) {
	step(t, "installing %s", r.version(t))
	m.run(t, "dpkg --purge reprise", "rm -rf /var/lib/reprise /var/lib/reprise-notes", "dpkg --install /mnt/"+r.name+".deb")
}

// startNodes starts two peers, and the service as the third node. All get some further settings.
func startNodes(t *testing.T, m *machine, r release, settings string) (*cluster, []*peer) {
	step(t, "starting a cluster")
	c := &cluster{
		addresses: []string{hostIP + ":9092", hostIP + ":9093", machineIP + ":9092"},
		// An emulated processor is some twenty times slower than a real one.
		load: []string{"--workloads", "log", "--rate", "5"},
	}
	settings += fmt.Sprintf("join: [%s]\ninit: true\ninsecure: true\nelection-timeout: %s\n", strings.Join(c.addresses, ", "), electionTimeout)
	var peers []*peer
	for i, address := range c.addresses[:2] {
		p := &peer{name: fmt.Sprint("peer-", i)}
		p.settings = write(t, p.name+".yaml", fmt.Sprintf("%sdata: %q\nlisten: %s\n", settings, inTest(t, p.name), address))
		p.serve(t, r)
		peers = append(peers, p)
	}
	m.put(t, "/etc/reprise/reprise.yaml",
		fmt.Sprintf("%sdata: /var/lib/reprise/node\nlisten: 0.0.0.0:9092\nadvertise: %s\nmonitor: 0.0.0.0:9640\n", settings, c.addresses[2]))
	m.run(t, "systemctl enable --now reprise")
	return c, peers
}

// peer is a node on the host.
type peer struct {
	*process
	name, settings string
	starts         int
}

func (p *peer) serve(t *testing.T, r release) {
	p.starts++
	p.process = start(t, fmt.Sprint(p.name, "-start-", p.starts), r.unpacked("usr/bin/reprise"), "serve", "--config", p.settings)
}

// wantNoCrash checks that the node runs, and that systemd has never had to restart it or to kill it.
func wantNoCrash(t *testing.T, m *machine) {
	t.Helper()
	m.run(t, "systemctl is-active reprise")
	journal := m.run(t, "journalctl --unit reprise --identifier systemd")
	if !strings.Contains(journal, "Started") || strings.Contains(journal, "Failed") || strings.Contains(journal, "Scheduled restart") {
		t.Errorf("systemd says:\n%s", journal)
	}
}
