package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// Values of --tls-client-auth, in Kafka's words.
const (
	clientAuthRequired  = "required"
	clientAuthRequested = "requested"
	clientAuthNone      = "none" // only for --listener-client-auth
)

// authentication returns the server's Auth, and the first user to create.
func (f *serveFlags) authentication(listeners []rpc.Security) (auth server.Auth, first *api.PutUserRequest, err error) {
	if (f.firstUser == "") != (f.firstPasswordFile == "") {
		return auth, nil, cli.Usagef("--first-user and --first-password-file belong together")
	}
	if f.superUsers != "" && !f.auth {
		return auth, nil, cli.Usagef("--super-users belongs to --auth: without it everyone may do everything")
	}
	if f.schemaRegistry != "" && f.auth && f.registryGetsPlainPasswords(listeners) && !f.plainWithoutTLS {
		return auth, nil, cli.Usagef("--schema-registry with --auth needs TLS, because HTTP clients send the password itself; " +
			"give --tls-cert and --tls-key, or accept that with --sasl-plain-without-tls")
	}
	auth.Required, auth.PlainWithoutTLS = f.auth, f.plainWithoutTLS
	if auth.Mapping, err = access.ParseMapping(f.principalRules); err != nil {
		return auth, nil, cli.Usagef("--tls-principal-rules: %v", err)
	}
	auth.PeerAuthOptional = f.listeners.peerAuth == peerAuthOptional
	if auth.OAuth, err = f.tokens(); err != nil {
		return auth, nil, err
	}
	for _, principal := range strings.Split(f.superUsers, ";") {
		if principal = strings.TrimSpace(principal); principal == "" {
			continue
		}
		// Refuse a list with commas between the principals. It would pass as one principal, because
		// a certificate's subject may contain commas.
		commas := strings.Contains(principal, ","+access.UserPrefix) || strings.Contains(principal, ","+access.GroupPrefix)
		if !access.ValidPrincipal(principal) || principal == access.Everyone || commas {
			return auth, nil, cli.Usagef("--super-users: %q is no principal; write User:NAME, User:SUBJECT or Group:NAME, with ; between them", principal)
		}
		auth.SuperUsers = append(auth.SuperUsers, principal)
	}
	if f.peerSecretFile != "" {
		if auth.PeerSecret, auth.SecondPeerSecret, err = readPeerSecrets(f.peerSecretFile); err != nil {
			return auth, nil, err
		}
	}
	// Nodes see each other's certificates only if the first listener asks for them.
	byCertificate := f.files.CA != "" && (listeners == nil || listeners[0].Files.CA != "")
	switch {
	case !f.auth || auth.PeerSecret != "":
	case !byCertificate && !auth.PeerAuthOptional:
		return auth, nil, cli.Usagef("--auth: nodes have to know each other too; give all of them the same --peer-secret-file, " +
			"or certificates of super users with --tls-ca, which the first listener has to ask for")
	case byCertificate:
		if err := f.knownToPeers(auth); err != nil {
			return auth, nil, err
		}
	}
	if f.firstUser == "" {
		return auth, nil, nil
	}
	password, err := security.ReadPassword("--first-password-file", f.firstPasswordFile)
	if err != nil {
		return auth, nil, err
	}
	if first, err = rpc.NewUser(f.firstUser, password); err != nil {
		return auth, nil, cli.Usagef("--first-user: %v", err)
	}
	return auth, first, nil
}

// scrapes returns who may see names in the metrics. A node that asks its clients who they are keeps the names from strangers.
func (f *serveFlags) scrapes() (s server.Scrapes, err error) {
	s.Private = f.auth || f.files.CA != "" || f.monitorTokenFile != ""
	if f.monitorTokenFile != "" {
		s.Token, err = security.ReadPassword("--monitor-token-file", f.monitorTokenFile)
	}
	return s, err
}

// knownToPeers returns an error if other nodes would reject this node's certificate.
func (f *serveFlags) knownToPeers(auth server.Auth) error {
	pair, err := tls.LoadX509KeyPair(f.files.Cert, f.files.Key)
	if err != nil {
		return fmt.Errorf("--tls-cert: %w", err)
	}
	certificate, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return fmt.Errorf("--tls-cert: %w", err)
	}
	owner, err := access.OwnerOf(certificate)
	if err != nil {
		return fmt.Errorf("--tls-cert: %w", err)
	}
	if owner, err = auth.Mapping.Apply(owner); err != nil {
		return cli.Usagef("--tls-principal-rules: other nodes know this one by its certificate, but %v", err)
	}
	if owner.Among(auth.SuperUsers) == "" {
		return cli.Usagef("--auth: other nodes know this one by its certificate, and its subject is no super user; add %q to --super-users, or give all nodes the same --peer-secret-file", owner.Name)
	}
	return nil
}
