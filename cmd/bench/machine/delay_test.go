package machine

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"
)

func TestDelayedEchoArrivesWholeAndNeverEarly(t *testing.T) {
	const d = 20 * time.Millisecond
	sent := make([]byte, 5*chunkBytes+1)
	rand.Read(sent)
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		if conn, err := server.Accept(); err == nil {
			io.CopyN(conn, conn, int64(len(sent)))
			conn.Close()
		}
	}()
	proxy, err := Delay(server.Addr().String(), d)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	conn, err := net.Dial("tcp", proxy.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	begun := time.Now()
	go conn.Write(sent)
	got, err := io.ReadAll(conn)
	if took := time.Since(begun); err != nil || !bytes.Equal(got, sent) || took < 2*d {
		t.Errorf("%d of %d bytes after %v: %v", len(got), len(sent), took, err)
	}
}
