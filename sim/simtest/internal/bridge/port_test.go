package bridge

import (
	"net"
	"testing"
)

func openTestPort(t *testing.T) *port {
	p, err := openPort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	return p
}

// In the steps, a process connects (c) and ends (e), and the node goes down (d) and up (u).
func TestSessionEndsWhateverTheNodeDoes(t *testing.T) {
	for steps, want := range map[string]int{"ce": 1, "cde": 0, "ced": 0, "cedu": 0, "deu": 0, "duce": 1} {
		p := openTestPort(t)
		for session := range 2 {
			p.beginSession()
			for _, step := range "u" + steps {
				var err error
				switch step {
				case 'c':
					var conn net.Conn
					if conn, err = net.Dial("tcp4", p.address.String()); err == nil {
						conn.Close()
					}
				case 'd', 'u':
					err = p.setListening(step == 'u')
				case 'e':
					err = p.endSession()
				}
				if err != nil {
					t.Fatalf("%s: step %c: %v", steps, step, err)
				}
			}
			if got := acceptAll(t, p); got != want {
				t.Errorf("%s: session %d has %d connections, want %d", steps, session, got, want)
			}
		}
	}
}

func acceptAll(t *testing.T, p *port) (count int) {
	for ; ; count++ {
		conn, err := p.accept()
		if err != nil {
			t.Fatal(err)
		}
		if conn == nil {
			return count
		}
		conn.Close()
	}
}

// The system picks these numbers at random, from fewer than 30,000.
func TestRefusingPortKeepsItsNumber(t *testing.T) {
	refusing := map[int]bool{}
	for range 50 {
		p := openTestPort(t)
		if err := p.setListening(false); err != nil {
			t.Fatal(err)
		}
		refusing[p.address.Port] = true
	}
	for range 5_000 {
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(loopback)})
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		if number := l.Addr().(*net.TCPAddr).Port; refusing[number] {
			t.Fatalf("another listener has got the port %d", number)
		}
	}
}
