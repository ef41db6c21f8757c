package main

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/rpc"

	"github.com/reprise-mq/reprise/cmd/internal/security"
)

// readPeerSecrets returns the secrets in the first two lines of a file. The second is empty if that line is
// blank or a comment.
func readPeerSecrets(file string) (first, second string, err error) {
	if first, second, err = security.ReadPasswordLines("--peer-secret-file", file); err != nil {
		return "", "", err
	}
	if text := strings.TrimSpace(second); text == "" || strings.HasPrefix(text, "#") {
		second = ""
	}
	for i, secret := range []string{first, second} {
		if secret != "" && !rpc.ValidPeerSecret(secret) {
			return "", "", fmt.Errorf("--peer-secret-file: line %d of %s has characters that no password may have; create it with 'openssl rand -hex 32'", i+1, file)
		}
	}
	return first, second, nil
}
