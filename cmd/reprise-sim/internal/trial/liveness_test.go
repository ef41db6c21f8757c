package trial

import (
	"testing"
	"time"
)

func TestWhichProgramsAreProbed(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "f.yaml", `
liveness: http://localhost:{port}/all
liveness-period: 2s
programs:
  - {name: own, command: a, liveness: "http://localhost:{port}/own"}
  - {name: plain, command: b}
  - {name: load, command: c, helper: true}
`)
	urls := func(trial *Trial) (list []string) {
		for _, p := range trial.programs {
			if p.command.Liveness.URL != "" {
				equal(t, "period", p.command.Liveness.Period, 2*time.Second)
			}
			list = append(list, p.command.Liveness.URL)
		}
		return list
	}
	const own, all = "http://localhost:{port}/own", "http://localhost:{port}/all"
	equal(t, "without a command", urls(mustParse(t, "--file", "f.yaml")), []string{own, all, ""})
	equal(t, "with a command", urls(mustParse(t, "--file", "f.yaml", "w")), []string{own, "", "", all})
}
