package trial

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func TestEachProcessGetsAPort(t *testing.T) {
	command := simtest.Command{Args: []string{"{port}", "${port} {port:80}"}, Env: []string{"PEER=:{port:web-shop-2}"}}
	trial := &Trial{programs: []program{{name: "web-shop", instances: 2, command: command}}}
	ports, err := trial.reservePorts()
	if err != nil || trial.checkPorts() != nil {
		t.Fatal(err, trial.checkPorts())
	}
	defer ports.release()
	own, other, told := ports.of("web-shop-1"), ports.of("web-shop-2"), ports.tell("web-shop-1", command)
	for _, want := range []string{own, "${port} {port:80}", "PEER=:" + other, "REPRISE_PORT=" + own, "REPRISE_PORT_WEB_SHOP_2=" + other} {
		if !slices.Contains(slices.Concat(told.Args, told.Env), want) {
			t.Errorf("%q and %q lack %q", told.Args, told.Env, want)
		}
	}
	for _, port := range []string{own, other} {
		l, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
}

func TestPortOfAnUnknownProcess(t *testing.T) {
	for _, text := range []string{"{port:worker}", "{port:worker-2}", "{port:shop-1}"} {
		if _, err := parse("w", text); err == nil || !strings.Contains(err.Error(), text+" names no process") {
			t.Errorf("%s: %v", text, err)
		}
	}
	mustParse(t, "w", "${port:n-1} {port:8000-8009}")
}
