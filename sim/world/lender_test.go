package world

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/inplace"
)

func TestLentBytesMustNotChange(t *testing.T) {
	w, hosts, p := startTalkers(t, "n1", "n2")
	b := inplace.Encode(&api.Message{Body: &api.Message_Request{Request: &api.Request{Id: 7}}}).Join()
	lend := func(env.Process) { p["n1"].place.Lender(p["n1"].place.Network).Lend("n2", [][]byte{b[:1], b[1:]}) }
	hosts["n1"].Do(lend)
	w.pass(2 * loanTime)
	p["n2"].want(t, "11: n1 says 7")

	hosts["n1"].Do(lend)
	w.pass(loanTime / 2)
	b[len(b)-1]++
	var failure string
	w.Failed = func(_ *Host, why string) { failure = why }
	if w.pass(loanTime); !strings.Contains(failure, "n1 has changed a message") {
		t.Errorf("the world says %q", failure)
	}
}
