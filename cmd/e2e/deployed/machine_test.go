//go:build linux

package deployed_test

import (
	"fmt"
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

const (
	machineName = "machine"
	machineIP   = "192.0.2.11"
)

// machine is an emulated computer with Debian and systemd.
type machine struct {
	// socket leads to an open ssh connection, because a handshake takes seconds under emulation.
	socket string
}

// boot starts the machine with a new disk, and waits until it is up. It has the files in /mnt, under their keys.
func boot(t *testing.T, memoryMiB int, files map[string]string) *machine {
	step(t, "booting")
	scratch := t.TempDir()
	payload := filepath.Join(scratch, "payload")
	for name, path := range files {
		run(t, "install", "-D", path, filepath.Join(payload, name))
	}
	run(t, "mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", payload, payload+".disk", "1G")
	disk := filepath.Join(scratch, "disk")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", inFolder("guest/disk"), disk)
	run(t, "ip", "tuntap", "add", "tap0", "mode", "tap")
	t.Cleanup(func() { run(t, "ip", "link", "delete", "tap0") })
	run(t, "ip", "link", "set", "tap0", "master", bridge, "up")

	kernel := fmt.Sprintf("root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet net.ifnames=0 systemd.ssh_auto=no %s "+
		"systemd.hostname=%s ip=%s::%s:255.255.255.0::eth0:off", emulationOptions, machineName, machineIP, hostIP)
	// The processor is emulated, because KVM is missing or unreliable inside many virtual machines. There is only one,
	// because two spend most of their time in waking each other.
	emulator := start(t, "console", "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem",
		"-m", fmt.Sprint(memoryMiB), "-nodefaults", "-display", "none", "-serial", "stdio",
		"-kernel", inFolder("guest/kernel"), "-append", kernel, "-device", "virtio-rng-pci",
		"-drive", "if=none,id=root,cache=unsafe,file="+disk, "-device", "nvme,drive=root,serial=root",
		"-drive", "if=virtio,format=raw,readonly=on,file="+payload+".disk",
		"-nic", "tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci")

	m := &machine{socket: filepath.Join(scratch, "ssh")}
	await(t, "the machine to boot", succeeds(m.ssh("true")...), emulator)
	await(t, "ssh", succeeds(m.ssh("-O", "check")...), start(t, "ssh", m.ssh("-M", "-N")...))
	t.Cleanup(func() {
		journal, err := attempt("", m.ssh("journalctl --output short-precise")...)
		write(t, "journal.log", fmt.Sprintln(journal, err))
	})
	m.run(t, "mount -o ro /dev/vda /mnt")
	return m
}

// ssh returns the command that connects to the machine, followed by options or a command for the machine.
func (m *machine) ssh(args ...string) []string {
	return append([]string{
		"ssh", "-F", "none", "-i", inFolder("guest/key"), "-S", m.socket, "-o", "BatchMode=yes", "-o", "LogLevel=error",
		"-o", "KexAlgorithms=curve25519-sha256", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"root@" + machineIP,
	}, args...)
}

// run runs lines of shell as root, all of which must succeed.
func (m *machine) run(t *testing.T, lines ...string) string {
	t.Helper()
	return run(t, m.ssh("set -e\n"+strings.Join(lines, "\n"))...)
}

// put writes a file on the machine.
func (m *machine) put(t *testing.T, path, text string) {
	t.Helper()
	feed(t, text, m.ssh(fmt.Sprintf("mkdir -p %s && cat >%s", filepath.Dir(path), path))...)
}
