package main

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// check prints the settings, and returns the errors that a node would meet only after it has opened
// its folder and ports. No secret is printed, because settings only name the files of secrets.
func (f *serveFlags) check(cmd *cobra.Command, cfg server.Config) error {
	if err := cli.PrintSettings(cmd); err != nil {
		return err
	}
	listeners := slices.Concat(f.listen, addressList(f.schemaRegistry), addressList(f.monitor), addressList(f.pprof))
	return errors.Join(f.checkTLS(cfg), f.checkData(cfg), checkListeners(listeners))
}

// checkTLS checks each certificate against the addresses at which the node presents it.
func (f *serveFlags) checkTLS(cfg server.Config) error {
	check := func(files rpc.TLS, advertised []string) error {
		warnings, err := files.CheckNode(advertised)
		for _, warning := range warnings {
			cfg.Log.Warn("clients and other nodes may refuse the certificate", "cert", files.Cert, "why", warning)
		}
		return err
	}
	if cfg.Security == nil {
		return check(f.files, f.advertised())
	}

	for i, listener := range cfg.Security {
		// A listener's CA is that of its clients, so it need not have signed the listener's certificate.
		files := rpc.TLS{Cert: listener.Files.Cert, Key: listener.Files.Key}
		if i == 0 && files.Cert == f.files.Cert {
			files = f.files // other nodes check this certificate, also when this node is their client
		}
		if err := check(files, f.advertised()[i:i+1]); err != nil {
			return err
		}
	}
	_, err := f.files.CheckNode(nil)
	return err
}

// checkData checks the node's folders, and if they are empty, that the node can found or join a cluster.
func (f *serveFlags) checkData(cfg server.Config) error {
	if err := cfg.Folders().Check(); err != nil || hasIdentity(f.data) {
		return err
	}
	if _, err := cfg.Former(); err != nil {
		return err
	}
	if !f.init && len(f.join) == 0 {
		return bootstrap.ErrNoCluster
	}
	// Found checks the address and the segment size. Any cluster id and token will do.
	if _, err := meta.Found(cfg.Node.Level, "id", f.advertised()[0], []byte("token"), f.segmentBytes); err != nil {
		return fmt.Errorf("found or join a cluster: %w", err)
	}
	return nil
}

// checkListeners returns an error if an address is not one of this machine, or if two need the same
// port. It does not try the ports, because a running node may have them.
func checkListeners(addresses []string) error {
	var earlier []*net.TCPAddr
	for _, address := range addresses {
		at, err := net.ResolveTCPAddr("tcp", address)
		if err != nil {
			return fmt.Errorf("listen at %s: %w", address, err)
		}
		if !isWildcard(address) && !at.IP.IsLoopback() && !isLocal(at.IP) {
			return fmt.Errorf("listen at %s: choose an address of this machine", address)
		}
		for i, other := range earlier {
			if at.Port != 0 && at.Port == other.Port && (at.IP.Equal(other.IP) || isWildcard(address) || isWildcard(addresses[i])) {
				return fmt.Errorf("listen at both %s and %s: give each --listen, --schema-registry, --monitor and --pprof a port of its own", addresses[i], address)
			}
		}
		earlier = append(earlier, at)
	}
	return nil
}

// isLocal reports whether this machine has an IP address. It says yes if it cannot list them.
func isLocal(ip net.IP) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
