package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
)

// checkIssuers refuses a certificate that comes from an intermediate CA without the key usage for signing
// certificates. RFC 5280 demands that usage, but Go accepts a CA without any. "openssl req -x509" makes every
// certificate such a CA unless it is told otherwise, so a client could sign itself the name of a super user.
func checkIssuers(state tls.ConnectionState) (err error) {
	for _, chain := range state.VerifiedChains {
		intermediates := chain[1:max(1, len(chain)-1)]
		i := slices.IndexFunc(intermediates, func(c *x509.Certificate) bool { return c.KeyUsage&x509.KeyUsageCertSign == 0 })
		if i < 0 {
			return nil
		}
		err = fmt.Errorf("TLS: the certificate of %q is signed by %q, which lacks the key usage keyCertSign; "+
			"if that is a CA of yours, add its certificate to the file of --tls-ca", chain[0].Subject, intermediates[i].Subject)
	}
	return err
}
