package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
)

// identity is the one certificate that all nodes and clients of a cluster show to each other. The
// zero value means plain text.
type identity struct {
	files       client.TLS
	keystore    string // a file with both key and certificate, for Kafka
	config      *tls.Config
	credentials client.Credentials
}

// identity issues a certificate if the setup asks for TLS.
func (s Setup) identity() (id identity, err error) {
	if !s.TLS {
		return id, nil
	}
	authority, err := tlstest.New(s.Folder)
	if err != nil {
		return id, err
	}
	if id.files, err = authority.Issue("bench"); err != nil {
		return id, err
	}
	if id.credentials, err = id.files.ClientCredentials(); err != nil {
		return id, err
	}
	ca, caErr := os.ReadFile(id.files.CA)
	cert, certErr := os.ReadFile(id.files.Cert)
	key, keyErr := os.ReadFile(id.files.Key)
	pair, pairErr := tls.X509KeyPair(cert, key)
	if err := errors.Join(caErr, certErr, keyErr, pairErr); err != nil {
		return id, err
	}
	id.config = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	id.config.RootCAs.AppendCertsFromPEM(ca)
	id.keystore = id.files.Key + "store"
	return id, os.WriteFile(id.keystore, slices.Concat(key, cert), 0o600)
}

func (id identity) repriseFlags() []string {
	if id.config == nil {
		return nil
	}
	return []string{"--tls-cert", id.files.Cert, "--tls-key", id.files.Key, "--tls-ca", id.files.CA}
}

const kafkaTLSProperties = `listener.security.protocol.map=BROKER:SSL,CONTROLLER:PLAINTEXT
ssl.client.auth=required
ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.truststore.type=PEM
ssl.truststore.location=%s
`

func (id identity) kafkaProperties() string {
	if id.config == nil {
		return "listener.security.protocol.map=BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
	}
	return fmt.Sprintf(kafkaTLSProperties, id.keystore, id.files.CA)
}
