package oauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// The bounds of one lookup.
const (
	maxSourceBytes = 1 << 20
	maxFetchTime   = 10 * time.Second
)

// Source says where an issuer's keys are: in File or at URL.
type Source struct {
	// File has a JWKS or PEM.
	File string
	// URL is the address of a JWKS.
	URL string
	// CA is a PEM file of the authorities to trust for URL. If it is empty, they are the system's.
	CA string
}

// Check returns an error if the files or the address are unusable. It opens no connection.
func (s Source) Check() error {
	if s.File != "" {
		keys, err := s.load(context.Background())
		if err == nil && len(keys) == 0 {
			return errNoKeys
		}
		return err
	}
	_, err := s.transport()
	return err
}

func (s Source) pace() pace {
	if s.File != "" {
		return pace{least: 100 * time.Millisecond, most: 2 * time.Second}
	}
	return pace{least: 2 * time.Second, most: time.Minute}
}

func (s Source) load(ctx context.Context) (keys keySet, err error) {
	var text []byte
	if s.File != "" {
		text, err = readFile(s.File)
	} else {
		text, err = s.fetch(ctx)
	}
	if err != nil {
		return nil, err
	}
	return parseKeys(text)
}

// fetch follows no redirect, so keys come only from the address that the operator has named.
func (s Source) fetch(ctx context.Context) ([]byte, error) {
	transport, err := s.transport()
	if err != nil {
		return nil, err
	}
	defer transport.CloseIdleConnections() // this also ends a handshake that hangs
	ctx, cancel := context.WithTimeout(ctx, maxFetchTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
	if err != nil {
		return nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer is %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	return readText(response.Body)
}

// transport checks the address, and reads the CA. Each lookup does so, because the CA may be renewed.
func (s Source) transport() (*http.Transport, error) {
	switch u, err := url.Parse(s.URL); {
	case err != nil || u.Hostname() == "" || u.User != nil:
		return nil, errors.New("give an address such as https://HOST/PATH, without user and password")
	case u.Scheme == "https":
	case u.Scheme != "http" || u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback():
		return nil, errors.New("use https, or http on loopback: whoever can change the keys on their way can log in as anyone")
	}
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxSourceBytes}
	if s.CA == "" {
		return t, nil
	}
	text, err := readFile(s.CA)
	if err != nil {
		return nil, fmt.Errorf("read its CA: %w", err)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("read its CA: %s has no certificate in PEM", s.CA)
	}
	return t, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readText(f)
}

func readText(from io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(from), maxSourceBytes+1))
	if len(text) > maxSourceBytes {
		return nil, fmt.Errorf("it has more than %d bytes", maxSourceBytes)
	}
	return text, err
}
