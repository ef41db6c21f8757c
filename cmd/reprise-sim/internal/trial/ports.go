package trial

import (
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// The ports of processes are below those that Linux and macOS give to outgoing connections. So no
// connection takes a port while its process is down.
const firstPort, portCount, maxPortTries = 10_000, 22_000, 1_000

// portPlaceholder matches {port} and {port:PROCESS}, and the shell's ${port}, which must stay as it is.
var portPlaceholder = regexp.MustCompile(`\$?\{port(?::([\pL\pN][\pL\pN._-]*))?\}`)

// ports has a free TCP port for each process of a run. The UDP socket of the same number reserves it
// against other runs, also those of other commands.
type ports map[string]*net.UDPConn

func (t *Trial) reservePorts() (ports, error) {
	all := ports{}
	for _, name := range t.processNames() {
		lock, err := reservePort()
		if err != nil {
			all.release()
			return nil, fmt.Errorf("finding a free port for %s: %w", name, err)
		}
		all[name] = lock
	}
	return all, nil
}

func reservePort() (lock *net.UDPConn, err error) {
	for range maxPortTries {
		if lock, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: firstPort + rand.IntN(portCount)}); err != nil {
			continue
		}
		var probe net.Listener
		if probe, err = net.Listen("tcp4", lock.LocalAddr().String()); err == nil {
			probe.Close()
			return lock, nil
		}
		lock.Close()
	}
	return nil, err
}

func (p ports) release() {
	for _, lock := range p {
		lock.Close()
	}
}

func (p ports) of(process string) string {
	return strconv.Itoa(p[process].LocalAddr().(*net.UDPAddr).Port)
}

// tell returns the command of a process with the ports in its variables and placeholders.
func (p ports) tell(process string, c simtest.Command) simtest.Command {
	env := []string{"REPRISE_PORT=" + p.of(process)}
	for name := range p {
		env = append(env, "REPRISE_PORT_"+strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToUpper(name))+"="+p.of(name))
	}
	c.Args, c.Env = p.expand(process, c.Args), append(env, p.expand(process, c.Env)...)
	c.Liveness.URL = p.expand(process, []string{c.Liveness.URL})[0]
	return c
}

func (p ports) expand(process string, texts []string) (expanded []string) {
	for _, text := range texts {
		expanded = append(expanded, portPlaceholder.ReplaceAllStringFunc(text, func(found string) string {
			if found == "{port}" {
				return p.of(process)
			} else if other := portPlaceholder.FindStringSubmatch(found)[1]; found[0] != '$' && p[other] != nil {
				return p.of(other)
			}
			return found
		}))
	}
	return expanded
}

// likeProcess matches a name such as shop-1.
var likeProcess = regexp.MustCompile(`^\pL.*-\d+$`)

// checkPorts refuses a placeholder that names a program or an unknown process. Other texts, such as
// {port:80} in a script, are not placeholders.
func (t *Trial) checkPorts() error {
	names := t.processNames()
	for _, p := range t.programs {
		texts := slices.Concat(p.command.Args, p.command.Env, []string{p.command.Liveness.URL})
		for _, found := range portPlaceholder.FindAllStringSubmatch(strings.Join(texts, " "), -1) {
			isMeant := likeProcess.MatchString(found[1]) || slices.ContainsFunc(t.programs, func(other program) bool { return other.name == found[1] })
			if isMeant && found[0][0] != '$' && !slices.Contains(names, found[1]) {
				return fmt.Errorf("program %s: %s names no process; give one of %s", p.name, found[0], strings.Join(names, ", "))
			}
		}
	}
	return nil
}

func (t *Trial) processNames() (names []string) {
	for _, p := range t.programs {
		names = append(names, p.processes()...)
	}
	return names
}
