//go:build linux

package deployed_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// emulationOptions spare the kernel what is costly under emulation. For example, QEMU translates a program again for each
// random address, and Go's runtime sets thousands of precise timers a second.
const emulationOptions = "norandmaps highres=off tsc=reliable nowatchdog mitigations=off init_on_alloc=0 transparent_hugepage=never " +
	"cryptomgr.notests audit=0 psi=0"

// electionTimeout is for nodes in emulated machines. The manual advises a longer timeout for machines that pause.
const electionTimeout = "5s"

// machine is an emulated computer with Debian and systemd.
type machine struct {
	name, ip string
	// socket leads to an open ssh connection, because a handshake takes seconds under emulation.
	socket string
}

// boot starts machines with new disks, and waits until they are up. Each has the files in /mnt, under their keys.
func boot(t *testing.T, count, memoryMiB int, files map[string]string) []*machine {
	step(t, "booting")
	scratch := t.TempDir()
	payload := filepath.Join(scratch, "payload")
	for name, path := range files {
		run(t, "install", "-D", path, filepath.Join(payload, name))
	}
	run(t, "mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", payload, payload+".disk", "1G")

	var machines []*machine
	var emulators []*process
	for n := 1; n <= count; n++ {
		m := &machine{name: fmt.Sprint("machine-", n), ip: fmt.Sprint("192.0.2.1", n), socket: filepath.Join(scratch, fmt.Sprint(n))}
		machines = append(machines, m)
		disk := inTest(t, m.name+".disk")
		run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", inFolder("guest/disk"), disk)
		tap := fmt.Sprint("tap", n)
		run(t, "ip", "tuntap", "add", tap, "mode", "tap")
		run(t, "ip", "link", "set", tap, "master", bridge, "up")
		t.Cleanup(func() {
			run(t, "ip", "link", "delete", tap)
			must(t, os.Remove(disk))
		})
		kernel := fmt.Sprintf("root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet net.ifnames=0 systemd.ssh_auto=no %s "+
			"systemd.hostname=%s ip=%s::%s:255.255.255.0::eth0:off", emulationOptions, m.name, m.ip, hostIP)
		// The processor is emulated, because KVM is missing or unreliable inside many virtual machines.
		emulators = append(emulators, start(t, m.name, "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem",
			"-m", fmt.Sprint(memoryMiB), "-nodefaults", "-display", "none", "-serial", "stdio",
			"-kernel", inFolder("guest/kernel"), "-append", kernel, "-device", "virtio-rng-pci",
			"-drive", "if=none,id=root,cache=unsafe,file="+disk, "-device", "nvme,drive=root,serial=root",
			"-drive", "if=virtio,format=raw,readonly=on,file="+payload+".disk",
			"-nic", fmt.Sprintf("tap,ifname=%s,script=no,downscript=no,model=virtio-net-pci,mac=52:54:00:00:01:%02x", tap, n)))
	}
	for _, m := range machines {
		await(t, m.name+" to boot", succeeds(m.ssh("true")...), emulators...)
		start(t, m.name+"-ssh", m.ssh("-M", "-N")...)
		await(t, "ssh", succeeds(m.ssh("-O", "check")...), emulators...)
		t.Cleanup(func() {
			journal, err := attempt("", m.ssh("journalctl --output short-precise")...)
			write(t, m.name+"-journal.log", fmt.Sprintln(journal, err))
		})
		m.run(t, "mount -o ro /dev/vda /mnt")
	}
	return machines
}

// ssh returns the command that connects to the machine, followed by options or a command for the machine.
func (m *machine) ssh(args ...string) []string {
	return append([]string{
		"ssh", "-F", "none", "-i", inFolder("guest/key"), "-S", m.socket, "-o", "BatchMode=yes", "-o", "LogLevel=error",
		"-o", "KexAlgorithms=curve25519-sha256", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"root@" + m.ip,
	}, args...)
}

// attempt runs lines of shell as root, up to the first that fails.
func (m *machine) attempt(lines ...string) (string, error) {
	return attempt("", m.ssh("set -e\n"+strings.Join(lines, "\n"))...)
}

func (m *machine) run(t *testing.T, lines ...string) string {
	t.Helper()
	output, err := m.attempt(lines...)
	must(t, err)
	return output
}

// put writes a file on the machine.
func (m *machine) put(t *testing.T, path, text string) {
	t.Helper()
	feed(t, text, m.ssh(fmt.Sprintf("mkdir -p %s && cat >%s", filepath.Dir(path), path))...)
}

// onEach runs the same lines of shell on several machines at once.
func onEach(t *testing.T, machines []*machine, lines ...string) {
	t.Helper()
	errs := make(chan error, len(machines))
	for _, m := range machines {
		go func() {
			_, err := m.attempt(lines...)
			errs <- err
		}()
	}
	for range machines {
		must(t, <-errs)
	}
}
