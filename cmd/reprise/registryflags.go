package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/registry/rest"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

// usualRegistryPort is a variable only for tests, which take free ports.
var usualRegistryPort = strconv.Itoa(defaultRegistryPort)

const (
	registryVariable = "REPRISE_REGISTRY"
	// usualRegistryVariable is what 'reprise-sim exec' sets, and what many applications read.
	usualRegistryVariable = "SCHEMA_REGISTRY_URL"
)

// registryFlags say how produce and consume reach a schema registry.
type registryFlags struct {
	flags    *pflag.FlagSet
	urls, ca string
	login    bool
}

// register lists the flags in the help text after own, which are the command's other flags for schemas.
func (f *registryFlags) register(cmd *cobra.Command, own *pflag.FlagSet) {
	f.flags = own
	own.StringVar(&f.urls, "registry", "", "comma-separated `URL`s of the schema registry, which may have a USER:PASSWORD@; "+
		"by default $"+usualRegistryVariable+", or else port "+usualRegistryPort+" of the hosts of --bootstrap")
	cli.Variable(own, "registry", registryVariable)
	own.StringVar(&f.ca, "registry-ca", "", "PEM `file` of the CA that signed the registry's certificate, if it is not that of --tls-ca")
	cli.Variable(own, "registry-ca", "REPRISE_REGISTRY_CA")
	own.BoolVar(&f.login, "registry-login", false, "give the cluster's password or token to the registry, even if it is not Reprise's, is on another host, or has no TLS")
	cli.AddFlags(cmd, "Schemas", own)
}

// open returns the registry, without connecting to it. The connection's flags have been checked.
func (f *registryFlags) open(c *connection, cluster *client.Client) (*schema.Registry, error) {
	clusterTLS, err := c.security.TLS()
	if err != nil {
		return nil, err
	}
	addresses, err := f.given()
	if err != nil {
		return nil, err
	}
	isGiven := addresses != nil
	var nodes []string
	for _, address := range c.bootstrap {
		host, _, _ := net.SplitHostPort(address) // it has been checked
		usual := &url.URL{Scheme: "http", Host: net.JoinHostPort(host, usualRegistryPort)}
		if clusterTLS != nil {
			usual.Scheme = "https"
		}
		if !isGiven && !slices.Contains(nodes, hostKey(host)) {
			addresses = append(addresses, usual)
		}
		nodes = append(nodes, hostKey(host))
	}

	var endpoints []schema.Endpoint
	for _, address := range addresses {
		host := hostKey(address.Hostname())
		onNode := slices.Contains(nodes, host)
		config, err := f.tlsConfig(clusterTLS, c.security.CAFile(), onNode)
		if err != nil {
			return nil, err
		}
		// HTTP sends the password itself, which the cluster's SCRAM never does. A node with TLS serves its
		// registry with TLS too, and any user of this machine could listen on the usual port.
		isPrivate := address.Scheme == "https" || clusterTLS == nil && isGiven && host == loopbackKey
		e := schema.Endpoint{URL: address, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}}
		if address.User == nil {
			e.Login = f.loginWith(c.credentials, onNode && isPrivate)
		}
		if !isGiven {
			e.Confirm = belongsTo(cluster)
		}
		endpoints = append(endpoints, e)
	}
	return schema.NewRegistry(c.timeout, endpoints...), nil
}

// belongsTo returns the check of a registry whose address was guessed. Another cluster on the same host may have the
// usual port, and the ids of its registry stand for other schemas.
func belongsTo(cluster *client.Client) func(context.Context, string) error {
	return func(ctx context.Context, clusterID string) error {
		m, err := cluster.Metadata(ctx)
		if err != nil {
			return err
		}
		if clusterID != m.GetClusterId() {
			return errors.New("it does not belong to this cluster; name the registry with --registry or " + registryVariable)
		}
		return nil
	}
}

// given returns the URLs of the flag or of a variable, or nil. Its errors do not quote them, because of their passwords.
func (f *registryFlags) given() (addresses []*url.URL, _ error) {
	texts, origin := f.urls, cli.Origin(f.flags, "registry")
	if texts == "" {
		texts, origin = os.Getenv(usualRegistryVariable), usualRegistryVariable
		if texts == "" {
			return nil, nil
		}
	}
	for text := range strings.SplitSeq(texts, ",") {
		address, err := url.Parse(strings.TrimSpace(text))
		isHTTP := err == nil && (address.Scheme == "http" || address.Scheme == "https")
		// An @ after the host shows that a password has a slash, and has been taken for a host and a path.
		if !isHTTP || address.Hostname() == "" || strings.ContainsAny(text, "?#") || strings.Contains(address.Path, "@") {
			return nil, cli.Usagef("%s: give a URL such as http://localhost:8081 or https://USER:PASSWORD@HOST; "+
				"in a password, write / as %%2F, and escape the characters ,?#%% in the same way", origin)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

const loopbackKey = "localhost"

// hostKey is the same for two spellings of a host.
func hostKey(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() {
		return loopbackKey
	}
	return strings.ToLower(host)
}

// tlsConfig trusts a node's host only as the cluster does. Any other host may also have a public certificate.
func (f *registryFlags) tlsConfig(cluster *tls.Config, clusterCA string, onNode bool) (*tls.Config, error) {
	config := cmp.Or(cluster.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	if f.ca != "" {
		own, err := rpc.ClientTLS(rpc.TLS{CA: f.ca})
		if err != nil {
			return nil, cli.Usagef("%s: %v", cli.Origin(f.flags, "registry-ca"), err)
		}
		config.RootCAs = own.RootCAs
		return config, nil
	}
	if onNode || clusterCA == "" {
		return config, nil
	}
	public, err := x509.SystemCertPool()
	if err != nil {
		return config, nil // this machine has no public CAs
	}
	text, err := os.ReadFile(clusterCA)
	public.AppendCertsFromPEM(text)
	config.RootCAs = public
	return config, err
}

// loginWith returns the answer to a registry that asks for a login.
func (f *registryFlags) loginWith(c rpc.Credentials, isSafe bool) func(*http.Request, string) error {
	return func(q *http.Request, challenge string) error {
		isClusters := isSafe && challenge == rest.Challenge
		switch {
		case c.Token == nil && c.Login == nil:
			return errors.New("it asks for a login; give --user or --token-file, or put USER:PASSWORD@ into --registry")
		case !isClusters && !f.login:
			return errors.New("it asks for a login, but the cluster's goes only to Reprise's registry on a host of --bootstrap, " +
				"over TLS or to a loopback URL that you give; add --registry-login to send it here, or put USER:PASSWORD@ into --registry")
		case c.Token != nil:
			token, err := c.Token(q.Context())
			q.Header.Set("Authorization", "Bearer "+token)
			return err
		}
		user, password, err := c.Login()
		q.SetBasicAuth(user, password)
		return err
	}
}
