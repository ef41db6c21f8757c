package loop

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/google/pprof/profile"
)

// loopFunction is at the bottom of the event loop's stack. A profile label would not do, because the
// workers that the loop starts would inherit it.
const loopFunction = "/broker/osenv.(*Driver).run"

// answerTime limits the wait for a profile that has been stopped.
const answerTime = 30 * time.Second

// profiler is a request for a CPU profile of open length. Go's server ends a profile when the client
// closes its half of the connection, and still sends it.
type profiler struct{ conn *net.TCPConn }

func startProfiler(ctx context.Context, address string) (profiler, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return profiler{}, err
	}
	if _, err := io.WriteString(conn, "GET /debug/pprof/profile?seconds=86400 HTTP/1.0\r\n\r\n"); err != nil {
		conn.Close()
		return profiler{}, err
	}
	return profiler{conn.(*net.TCPConn)}, nil
}

// addProfiles stops all profilers at once, and counts their samples.
func (u *Usage) addProfiles(profilers []profiler) error {
	for _, p := range profilers {
		if err := p.conn.CloseWrite(); err != nil {
			return err
		}
	}
	for _, p := range profilers {
		cpu, err := p.read()
		if err != nil {
			return fmt.Errorf("read the profile of %s: %w", p.conn.RemoteAddr(), err)
		}
		for _, sample := range cpu.Sample {
			u.Samples += sample.Value[0]
			if inLoop(sample) {
				u.InLoop += sample.Value[0]
			}
		}
	}
	return nil
}

func (p profiler) read() (*profile.Profile, error) {
	if err := p.conn.SetReadDeadline(time.Now().Add(answerTime)); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(p.conn), nil)
	if err != nil {
		return nil, err
	}
	body, err := readBody(answer)
	if err != nil {
		return nil, err
	}
	return profile.ParseData(body)
}

func readBody(answer *http.Response) ([]byte, error) {
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", answer.Status, body)
	}
	return body, err
}

func inLoop(sample *profile.Sample) bool {
	for _, location := range sample.Location {
		for _, line := range location.Line {
			if strings.HasSuffix(line.Function.Name, loopFunction) {
				return true
			}
		}
	}
	return false
}
