package world

import (
	"hash/crc32"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

func TestLentBytesMustNotChange(t *testing.T) {
	w, hosts, p := startTalkers(t, "n1", "n2")
	b := api.EncodeFrame(&api.Message{Body: &api.Message_Request{Request: &api.Request{Id: 7}}})[crc32.Size:]
	sum := crc32.Checksum(b, castagnoli)
	lend := func(env.Process) {
		p["n1"].place.Lender(p["n1"].place.Network).SendPieces("n2", [][]byte{b[:1], b[1:]}, sum)
	}
	hosts["n1"].Do(lend)
	w.pass(2 * loanTime)
	p["n2"].want(t, "11: n1 says 7")

	hosts["n1"].Do(lend)
	w.pass(loanTime / 2)
	b[len(b)-1]++
	var failure string
	w.Failed = func(_ *Host, why string) { failure = why }
	if w.pass(2 * loanTime); !strings.Contains(failure, "n1 has changed a message") {
		t.Errorf("the world says %q", failure)
	}
	if hosts["n1"].Do(lend); !strings.Contains(failure, "do not match their CRC") {
		t.Errorf("the world says %q", failure)
	}
}
