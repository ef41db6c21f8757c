package disk

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// A lying disk confirms a sync early. What it has confirmed survives a kill, and a power failure only
// after CacheTime.
func TestLyingDiskLosesItsCache(t *testing.T) {
	for name, c := range map[string]struct {
		wait  env.Time
		kill  bool
		crash bool
		want  string
	}{
		"power fails at once":            {crash: true},
		"power fails later":              {wait: CacheTime, crash: true, want: "synced"},
		"process is killed":              {kill: true, want: "synced"},
		"power fails after a kill":       {kill: true, crash: true},
		"power fails later after a kill": {kill: true, wait: CacheTime, crash: true, want: "synced"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSick(t)
			s.Lie()
			buffer := []byte("synced")
			s.handle.Create("new", 0)
			s.handle.Append("new", buffer)
			s.handle.Sync(100, "new")
			s.handle.Sync(101, "")
			pass := func(d env.Time) {
				for end := s.agenda.Now() + d; s.agenda.Next(end); {
				}
			}
			pass(CacheTime / 10)
			for _, ticket := range []env.Ticket{100, 101} {
				if err, done := s.heard.synced[ticket]; !done || err != nil {
					t.Fatalf("sync %d: done %t, error %v", ticket, done, err)
				}
			}
			clear(buffer) // allowed, now that the sync has completed

			if c.kill {
				s.Kill()
			}
			pass(c.wait)
			if c.crash {
				s.PowerOff(Crash{}) // on an honest disk, this crash would keep everything
			}
			pass(2 * CacheTime)
			if got := string(s.Contents("new")); got != c.want {
				t.Errorf("the file has %q, want %q", got, c.want)
			}
			if len(s.Contents("f")) != 2000 {
				t.Error("a file from before the lies is damaged")
			}
		})
	}
}
