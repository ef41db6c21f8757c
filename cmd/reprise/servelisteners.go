package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// Values of --peer-auth.
const (
	peerAuthRequired = "required"
	peerAuthOptional = "optional"
)

// defaultEntry in a list of files or modes stands for the node's own, from the flags --tls-*.
const defaultEntry = "default"

// listenerFlags are the flags that let security differ by listener. Each list is empty, or has an entry for each
// --listen.
type listenerFlags struct {
	protocols, clientAuth, certs, keys []string
	// registry counts from 1, and is 0 if the flag is absent.
	registry int
	peerAuth string
}

func (l *listenerFlags) declare(flags *pflag.FlagSet) {
	flags.StringSliceVar(&l.protocols, "listener-security", nil, "`protocols`, one for each --listen: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; a pair such as PLAINTEXT+SASL_SSL accepts both while you secure a cluster (default: the flags for TLS and --auth apply to all listeners)")
	flags.StringSliceVar(&l.clientAuth, "listener-client-auth", nil, "`modes` for client certificates, one for each --listen: required, requested, none, or default for that of --tls-client-auth")
	flags.StringSliceVar(&l.certs, "listener-cert", nil, "PEM `files` of the certificates that the listeners present, one for each --listen; default stands for --tls-cert")
	flags.StringSliceVar(&l.keys, "listener-key", nil, "PEM `files` of the private keys for --listener-cert; default stands for --tls-key")
	flags.IntVar(&l.registry, "schema-registry-listener", 0, "`position` in --listen, from 1, of the listener whose security the schema registry has; needed if the listeners differ")
	flags.StringVar(&l.peerAuth, "peer-auth", peerAuthRequired, "`mode` for other nodes under --auth or --peer-secret-file: required, or optional, which also accepts nodes that do not authenticate, while you secure a cluster")
}

// registryIndex returns the index of the listener whose security the schema registry has.
func (l *listenerFlags) registryIndex() int { return max(0, l.registry-1) }

// security validates the flags, and returns what each listener demands. It returns nil without --listener-security.
func (f *serveFlags) security() ([]rpc.Security, error) {
	l := &f.listeners
	if err := f.checkPeerAuth(); err != nil {
		return nil, err
	}
	if len(l.protocols) == 0 {
		if len(l.clientAuth)+len(l.certs)+len(l.keys) > 0 || l.registry != 0 {
			return nil, cli.Usagef("--listener-client-auth, --listener-cert, --listener-key and --schema-registry-listener belong to --listener-security")
		}
		return nil, nil
	}
	for _, list := range []struct {
		flag    string
		entries []string
	}{{"security", l.protocols}, {"client-auth", l.clientAuth}, {"cert", l.certs}, {"key", l.keys}} {
		if len(list.entries) > 0 && len(list.entries) != len(f.listen) {
			return nil, cli.Usagef("--listen %s and --listener-%s %s do not pair up; give one entry for each --listen, in the same order",
				strings.Join(f.listen, ","), list.flag, strings.Join(list.entries, ","))
		}
	}

	var listeners []rpc.Security
	for i, address := range f.listen {
		s, err := f.securityOf(i)
		if err != nil {
			return nil, cli.Usagef("--listen %s with --listener-security %s: %v", address, l.protocols[i], err)
		}
		if err := f.refuseOpen("--listen", address, s); err != nil {
			return nil, err
		}
		listeners = append(listeners, s)
	}
	hasTLS := slices.ContainsFunc(listeners, func(s rpc.Security) bool { return s.Encrypted != "" })
	if f.files.Given() && !hasTLS {
		return nil, cli.Usagef("--listener-security %s: no listener would use the TLS files; write SSL or SASL_SSL for one, or leave the files out",
			strings.Join(l.protocols, ","))
	}
	return listeners, f.checkRegistrySecurity(listeners)
}

func (f *serveFlags) checkPeerAuth() error {
	switch mode := f.listeners.peerAuth; {
	case mode == peerAuthRequired:
	case mode != peerAuthOptional:
		return cli.Usagef("--peer-auth %q is not a mode; write required or optional", mode)
	case !f.auth && f.peerSecretFile == "":
		return cli.Usagef("--peer-auth optional belongs to --auth or --peer-secret-file: without them, nodes do not authenticate anyway")
	case !f.insecure && f.exposed() != "":
		return cli.Usagef("--peer-auth optional: other machines could act as nodes of the cluster, and do everything; accept that with --insecure")
	}
	return nil
}

// securityOf returns what the listener with an index demands.
func (f *serveFlags) securityOf(i int) (rpc.Security, error) {
	s, err := parseProtocols(f.listeners.protocols[i])
	if err != nil {
		return s, err
	}
	mode := entryOf(f.listeners.clientAuth, i)
	cert := entryOf(f.listeners.certs, i)
	key := entryOf(f.listeners.keys, i)
	switch {
	case !f.auth && (s.Plain == rpc.SASLPlaintext || s.Encrypted == rpc.SASLSSL):
		return s, errors.New("a listener with SASL needs --auth")
	case !slices.Contains([]string{defaultEntry, clientAuthNone, clientAuthRequested, clientAuthRequired}, mode):
		return s, fmt.Errorf("--listener-client-auth %q is not a mode; write required, requested, none or default", mode)
	case cert == "" || key == "" || (cert == defaultEntry) != (key == defaultEntry):
		return s, errors.New("--listener-cert and --listener-key belong together; name a file in both, or write default in both")
	}
	asksForCertificates := mode == clientAuthRequired || mode == clientAuthRequested
	switch {
	case s.Encrypted == "" && (asksForCertificates || cert != defaultEntry):
		return s, errors.New("a listener without TLS has no certificates; write default for it in --listener-client-auth and --listener-cert")
	case s.Encrypted == "":
		return s, nil
	case f.files.Cert == "" || f.files.Key == "":
		return s, errors.New("a node with TLS needs --tls-cert and --tls-key")
	case asksForCertificates && f.files.CA == "":
		return s, fmt.Errorf("--listener-client-auth %s needs --tls-ca, the CA that signs the clients' certificates", mode)
	case mode == clientAuthRequested && !f.auth:
		return s, errors.New("--listener-client-auth requested needs --auth, because a client without a certificate has to log in")
	}

	s.Files = rpc.TLS{Cert: f.files.Cert, Key: f.files.Key}
	if cert != defaultEntry {
		s.Files = rpc.TLS{Cert: cert, Key: key}
	}
	if mode == defaultEntry {
		mode = f.clientAuth
	}
	if mode != clientAuthNone {
		s.Files.CA = f.files.CA
		s.Files.Requested = mode == clientAuthRequested
	}
	return s, nil
}

// parseProtocols reads an entry of --listener-security. As in Kafka, case does not matter.
func parseProtocols(entry string) (rpc.Security, error) {
	var s rpc.Security
	for word := range strings.SplitSeq(entry, "+") {
		var slot *rpc.Protocol
		protocol := rpc.Protocol(strings.ToUpper(strings.TrimSpace(word)))
		switch protocol {
		case rpc.Plaintext, rpc.SASLPlaintext:
			slot = &s.Plain
		case rpc.SSL, rpc.SASLSSL:
			slot = &s.Encrypted
		default:
			return s, fmt.Errorf("%q is not a protocol; write PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", word)
		}
		if *slot != "" {
			return s, errors.New("a + joins one protocol without TLS and one with TLS; to make logins optional, write only PLAINTEXT or SSL, which accept them too")
		}
		*slot = protocol
	}
	return s, nil
}

// entryOf returns a listener's entry in a list that may be empty.
func entryOf(list []string, i int) string {
	if len(list) == 0 {
		return defaultEntry
	}
	return strings.TrimSpace(list[i])
}

// refuseOpen returns an error if other machines would get in at an address without saying who they are.
func (f *serveFlags) refuseOpen(flag, address string, s rpc.Security) error {
	if !s.IsOpen() || server.IsLoopback(address) || f.insecure {
		return nil
	}
	return cli.Usagef("%s %s: other machines would get in with neither a login nor a certificate; "+
		"choose another --listener-security, or say --insecure", flag, address)
}

func (f *serveFlags) checkRegistrySecurity(listeners []rpc.Security) error {
	position := f.listeners.registry
	differ := slices.ContainsFunc(listeners, func(s rpc.Security) bool { return s != listeners[0] })
	switch {
	case position < 0 || position > len(listeners):
		return cli.Usagef("--schema-registry-listener %d: it is a position in --listen, from 1 to %d", position, len(listeners))
	case f.schemaRegistry == "":
		return nil
	case position == 0 && differ:
		return cli.Usagef("--schema-registry: the listeners differ in their security; say with --schema-registry-listener whose security the registry has, from 1 to %d", len(listeners))
	}
	return f.refuseOpen("--schema-registry", f.schemaRegistry, listeners[f.listeners.registryIndex()])
}

// registryGetsPlainPasswords reports whether the registry's clients could only log in without TLS, and have to.
func (f *serveFlags) registryGetsPlainPasswords(listeners []rpc.Security) bool {
	if listeners == nil {
		return !f.files.Given()
	}
	return listeners[f.listeners.registryIndex()] == rpc.Security{Plain: rpc.SASLPlaintext}
}
