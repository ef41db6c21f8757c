//go:build linux

package deployed_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestSystemd(t *testing.T) {
	needFolder(t)
	machines := boot(t, nodes, 1024, map[string]string{"old.deb": inFolder(old.deb), "today.deb": inFolder(today.deb)})
	for _, test := range []struct {
		name string
		run  func(*testing.T, []*machine)
	}{{"upgrade", upgradePackage}, {"new", startPackage}} {
		t.Run(test.name, func(t *testing.T) { test.run(t, machines) })
	}
}

// upgradePackage follows the runbook from 0.5 to today's release.
func upgradePackage(t *testing.T, machines []*machine) {
	install(t, machines, old)
	c := startServices(t, machines, "")
	c.wantRelease(t, old)
	c.createTopic(t)
	c.verify(t, "upgrade", func() {
		for _, m := range machines {
			c.awaitWhole(t)
			step(t, "upgrading %s", m.name)
			const process = "systemctl show --property MainPID reprise"
			before := m.run(t, process)
			m.run(t, "dpkg --force-confold --install /mnt/today.deb")
			if after := m.run(t, process); after != before {
				t.Fatalf("the package has restarted the node: %s became %s", before, after)
			}
			m.run(t, "sudo -u reprise reprise serve --config /etc/reprise/reprise.yaml --check", "systemctl restart reprise")
		}
		c.wantRelease(t, today)
	})
	wantNoCrash(t, machines)
}

// startPackage starts a standalone node and then a cluster of today's release, in which a node loses its disk.
func startPackage(t *testing.T, machines []*machine) {
	install(t, machines, today)
	step(t, "starting a standalone node")
	// The shell connects once, and much sooner than the command can. It fails if systemctl has returned too early.
	got := machines[0].run(t,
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

	c := startServices(t, machines, "empty-folder: replace\n")
	c.createTopic(t)
	c.wantRelease(t, today)
	c.verify(t, "lost-disk", func() {
		before := c.awaitWhole(t)
		lost := machines[2]
		step(t, "%s loses its data", lost.name)
		lost.run(t, "systemctl stop reprise", "rm -r /var/lib/reprise/node", "systemctl start reprise")
		await(t, "/readyz", func() error { return get("http://"+lost.ip+":9640/readyz", time.Minute) })

		next := machines[1]
		step(t, "%s is ready, so %s stops", lost.name, next.name)
		next.run(t, "systemctl stop reprise")
		c.wantOneDown(t, 1)
		next.run(t, "systemctl start reprise")
		c.wantReplaced(t, 2, before)
	})
	wantNoCrash(t, machines)
}

// install installs a release, without the settings and the data of an earlier test.
func install(t *testing.T, machines []*machine, r release) {
	step(t, "installing %s", r.version(t))
	onEach(t, machines, "dpkg --purge reprise", "rm -rf /var/lib/reprise", "dpkg --install /mnt/"+r.name+".deb")
}

// startServices starts a cluster with the settings that the package suggests, and some more.
func startServices(t *testing.T, machines []*machine, settings string) *cluster {
	step(t, "starting a cluster")
	// An emulated processor is some twenty times slower than a real one.
	c := &cluster{load: []string{"--workloads", "log", "--rate", "10"}}
	for _, m := range machines {
		c.addresses = append(c.addresses, m.ip+":9092")
	}
	for i, m := range machines {
		m.put(t, "/etc/reprise/reprise.yaml", settings+fmt.Sprintf(`
data: /var/lib/reprise/node
listen: 0.0.0.0:9092
advertise: %s
join: [%s]
init: true
insecure: true
monitor: 0.0.0.0:9640
election-timeout: %s
`, c.addresses[i], strings.Join(c.addresses, ", "), electionTimeout))
	}
	onEach(t, machines, "systemctl enable --now reprise")
	return c
}

// wantNoCrash checks that each node runs, and that systemd has never had to restart it or to kill it.
func wantNoCrash(t *testing.T, machines []*machine) {
	t.Helper()
	onEach(t, machines, "systemctl is-active reprise", "! journalctl --unit reprise --identifier systemd | grep -E 'Failed|Scheduled restart'")
}
