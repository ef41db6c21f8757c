package rpc

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/api"
)

// Peers send their answers to the address that a node advertises. If another node has that address,
// no message ever tells this node so. Therefore it sends a probe to its own address, with a nonce in
// a header. If a node answers, and the nonce has not arrived here, that node is another one.
//
// A probe without an answer proves nothing, because a node behind NAT may be unable to reach its
// own public address.

const (
	// echoHeader is the header with the nonce.
	echoHeader = "reprise-echo"
	// echoTime limits how long a probe of the node's own address may take, and so delay its start.
	echoTime = time.Second
	// echoPause is the time between two such probes.
	echoPause = 3 * time.Second
)

// ErrAddressTaken: another node answers at the address that this node advertises. Give this node an
// address of its own.
var ErrAddressTaken = errors.New("another node answers at the address that this node advertises")

// ownProbes recognizes the probes that a node sends to itself.
type ownProbes struct {
	nonce string
	// heard: a probe has arrived, so the node's address leads to the node.
	heard atomic.Bool
}

func newOwnProbes() *ownProbes { return &ownProbes{nonce: rand.Text()} }

// note looks for the nonce in the headers of an incoming stream.
func (p *ownProbes) note(header metadata.MD) {
	if slices.Contains(header[echoHeader], p.nonce) {
		p.heard.Store(true)
	}
}

// CheckOwnAddress probes the address that the node advertises. It returns ErrAddressTaken if another
// node answers there, of any cluster or release. Serve must be running.
func (n *Network) CheckOwnAddress() error {
	conn, err := grpc.NewClient(verbatim{}.target(n.address), append(slices.Clip(n.peers.options),
		grpc.WithContextDialer(n.peers.connect),
		grpc.WithTransportCredentials(n.echoCredentials()))...)
	if err != nil {
		return fmt.Errorf("probe the advertised address %s: %w", n.address, err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), echoHeader, n.probes.nonce), echoTime)
	defer cancel()
	answer := status.Convert(conn.Invoke(ctx, answerless, &api.Request{}, &api.Response{}))
	// A proxy may answer Unimplemented, too. Only a node has the service and lacks the method.
	isNode := answer.Code() == codes.Unimplemented && strings.HasPrefix(answer.Message(), "unknown method")
	if !isNode || n.probes.heard.Load() {
		return nil
	}
	return fmt.Errorf("%w, %s: were the settings or the data folder copied from that node? "+
		"Give this one its own address with --advertise, and an empty folder if its folder is a copy", ErrAddressTaken, n.address)
}

// WatchOwnAddress repeats CheckOwnAddress, because the other node may be down at first. It returns
// nil once a probe has reached this node, or the network is closed.
func (n *Network) WatchOwnAddress() error {
	for !n.probes.heard.Load() {
		select {
		case <-n.closing:
			return nil
		case <-time.After(echoPause):
		}
		if err := n.CheckOwnAddress(); err != nil {
			return err
		}
	}
	return nil
}

// echoCredentials returns the credentials for a probe. The probe carries no data, so it accepts any
// certificate: that of another cluster, and this node's own if the node does not trust its issuer.
func (n *Network) echoCredentials() credentials.TransportCredentials {
	own, ok := n.peers.credentials.(*renewed)
	if !ok {
		return n.peers.credentials
	}
	cfg := own.currentConfig().Clone()
	cfg.InsecureSkipVerify = true
	if own.files.Requested {
		cfg.Certificates = nil // this node would refuse a certificate that is not for clients
	}
	return credentials.NewTLS(cfg)
}
