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
	"strings"
	"time"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// The bounds of one lookup.
const (
	maxSourceBytes = 1 << 20
	maxFetchTime   = 10 * time.Second
	maxRedirects   = 5
)

// Source says where an issuer's keys are: in File or at URL.
type Source struct {
	// File has a JWKS or PEM.
	File string
	// URL is the address of a JWKS.
	URL string
	// CA is a PEM file of the authorities to trust for URL. If it is empty, they are the system's.
	CA string
	// TokenFile, if not empty, has a bearer token to send to URL.
	TokenFile string
	// HTTP allows an address without TLS beyond loopback, and Redirects allows the server to name another address.
	HTTP, Redirects bool
}

// Check returns an error if the files or the address are unusable. It opens no connection.
func (s Source) Check() error {
	if s.File != "" {
		listed, err := s.load(context.Background())
		if err != nil {
			return err
		}
		return listed.checkUsable()
	}
	if _, err := s.request(context.Background()); err != nil {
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

func (s Source) load(ctx context.Context) (l listing, err error) {
	var text []byte
	if s.File != "" {
		text, err = readFile(s.File)
	} else {
		text, err = s.fetch(ctx)
	}
	if err != nil {
		return l, err
	}
	return parseKeys(text)
}

func (s Source) fetch(ctx context.Context) ([]byte, error) {
	transport, err := s.transport()
	if err != nil {
		return nil, err
	}
	defer transport.CloseIdleConnections() // this also ends a handshake that hangs
	ctx, cancel := context.WithTimeout(ctx, maxFetchTime)
	defer cancel()
	request, err := s.request(ctx)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: transport, CheckRedirect: s.checkRedirect}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, s.statusError(response.StatusCode)
	}
	return readText(response.Body)
}

// request checks the address, and reads the token. Each lookup does so, because the token may be renewed.
func (s Source) request(ctx context.Context) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, nil)
	if err != nil {
		return nil, errAddress
	}
	if err := s.checkAddress(request.URL); err != nil || s.TokenFile == "" {
		return request, err
	}
	if !isPrivate(request.URL) {
		return nil, errors.New("use https with --oauth-jwks-token-file: whoever reads the token can use it")
	}
	text, err := readFile(s.TokenFile)
	if err != nil {
		return nil, fmt.Errorf("read its token: %w", err)
	}
	words := strings.Fields(string(text))
	if len(words) != 1 {
		return nil, fmt.Errorf("read its token: %s must have the token and nothing else", s.TokenFile)
	}
	request.Header.Set("Authorization", "Bearer "+words[0])
	return request, nil
}

var errAddress = errors.New("give an address such as https://HOST/PATH, without user and password")

func (s Source) checkAddress(u *url.URL) error {
	switch {
	case u.Scheme == "file":
		return errors.New("give a file as --oauth-keys-file")
	case u.Hostname() == "" || u.User != nil || u.Scheme != "https" && u.Scheme != "http":
		return errAddress
	case !isPrivate(u) && !s.HTTP:
		return errors.New("use https, or accept with --oauth-allow http that whoever can change the keys on their way can log in as anyone")
	}
	return nil
}

// isPrivate reports whether nobody on the network can read or change what goes to an address.
func isPrivate(u *url.URL) bool {
	return u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
}

// checkRedirect follows a redirect only if the operator allows that. The token goes to no other server.
func (s Source) checkRedirect(next *http.Request, via []*http.Request) error {
	if !s.Redirects || len(via) > maxRedirects {
		return http.ErrUseLastResponse
	}
	first := via[0].URL
	if first.Scheme == "https" && next.URL.Scheme != "https" && !s.HTTP {
		return errors.New("a redirect leads from https to http")
	}
	if next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
		next.Header.Del("Authorization")
	}
	return s.checkAddress(next.URL)
}

func (s Source) statusError(status int) error {
	var advice string
	switch {
	case status/100 == 3 && !s.Redirects:
		advice = "; give the final address, or --oauth-allow redirects"
	case (status == http.StatusUnauthorized || status == http.StatusForbidden) && s.TokenFile == "":
		advice = "; if the address needs a token, give --oauth-jwks-token-file"
	}
	return fmt.Errorf("the answer is %d %s%s", status, http.StatusText(status), advice)
}

// transport reads the CA. Each lookup does so, because the CA may be renewed.
func (s Source) transport() (*http.Transport, error) {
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
