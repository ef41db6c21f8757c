package machine

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// Servers get ports below Linux's ephemeral range. So no outgoing connection takes the port of a
// server that is down for a moment.
const firstPort, ports = 12000, 20000

// FreeAddresses returns n different loopback addresses at which nobody listens.
func FreeAddresses(n int) ([]string, error) {
	var free []string
	for _, i := range rand.Perm(ports) {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", firstPort+i))
		if err != nil {
			continue
		}
		l.Close()
		if free = append(free, l.Addr().String()); len(free) == n {
			return free, nil
		}
	}
	return nil, fmt.Errorf("127.0.0.1 has no %d free ports from %d to %d", n, firstPort, firstPort+ports-1)
}
