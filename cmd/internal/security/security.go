// Package security has the flags with which a command's client uses TLS and logs in, and reads passwords and tokens. It opens no connection.
package security

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// Flags holds the flags for TLS and authentication. The zero value uses neither.
type Flags struct {
	set   *pflag.FlagSet
	files rpc.TLS
	tls   bool // --tls: use TLS even without files, trusting the system's CAs
	// user authenticates with the password in passwordFile.
	user, passwordFile string
	tokenFile          string
}

// User returns the name of the user that the command logs in as, or "".
func (f *Flags) User() string { return f.user }

const (
	userVariable         = "REPRISE_USER"
	passwordVariable     = "REPRISE_PASSWORD"
	passwordFileVariable = "REPRISE_PASSWORD_FILE"
)

var tlsFlags = []string{"tls", "tls-ca", "tls-cert", "tls-key"}

// Register adds the flags, with their environment variables.
func (s *Flags) Register(flags *pflag.FlagSet) {
	s.set = flags
	flags.BoolVar(&s.tls, "tls", false, "connect with TLS")
	flags.StringVar(&s.files.CA, "tls-ca", "", "PEM `file` of the CA that signed the nodes' certificates; implies --tls; by default the system's CAs are trusted")
	flags.StringVar(&s.files.Cert, "tls-cert", "", "PEM `file` of the client certificate, for nodes that ask for one")
	flags.StringVar(&s.files.Key, "tls-key", "", "PEM `file` of the client certificate's private key")
	for _, name := range tlsFlags {
		cli.Variable(flags, name, cli.VariableName("REPRISE_CLIENT_", name))
	}
	flags.StringVar(&s.user, "user", "", "`name` of the user to authenticate as")
	cli.Variable(flags, "user", userVariable)
	flags.StringVar(&s.passwordFile, "password-file", "", "`file` whose first line is the user's password ($"+passwordFileVariable+", or the password itself in $"+passwordVariable+")")
	flags.StringVar(&s.tokenFile, "token-file", "", "`file` with an OAuth token to authenticate with, instead of a user and password")
	cli.Variable(flags, "token-file", "REPRISE_TOKEN_FILE")
}

// Credentials returns those of Reprise's own client.
func (s *Flags) Credentials() (credentials rpc.Credentials, err error) {
	if s.encrypts() {
		if credentials, err = s.files.ClientCredentials(); err != nil {
			return credentials, s.nameVariables(err)
		}
	}
	if credentials.Token, err = s.Token(); credentials.Token == nil && err == nil {
		credentials.Login, err = s.Login()
	}
	return credentials, err
}

// TLS returns the configuration for any other client, or nil without TLS.
func (s *Flags) TLS() (*tls.Config, error) {
	if !s.encrypts() {
		return nil, nil
	}
	config, err := rpc.ClientTLS(s.files)
	if err != nil {
		return nil, s.nameVariables(err)
	}
	return config, nil
}

func (s *Flags) encrypts() bool { return s.tls || s.files.Given() }

// Login returns a function that gives the user and password. Without a user it returns nil. The
// function reads the password file for each connection, because the password may change.
func (s *Flags) Login() (rpc.Login, error) {
	file, password := cmp.Or(s.passwordFile, os.Getenv(passwordFileVariable)), os.Getenv(passwordVariable)
	switch {
	case s.user == "" && s.passwordFile != "":
		return nil, cli.Usagef("--password-file needs --user: whose password it is")
	case s.user == "":
		return nil, nil
	case s.passwordFile == "" && password != "":
		return rpc.Password(s.user, password), nil
	case file == "":
		return nil, cli.Usagef("the password of user %q is missing: name a file that has it with --password-file, or set $%s", s.user, passwordVariable)
	}
	file, err := cli.Path(file) // a flag has done this already, but not the variable
	if err != nil {
		return nil, cli.Usagef("%s: %v", passwordFileVariable, err)
	}
	login := func() (string, string, error) {
		password, err := ReadPassword("--password-file", file)
		return s.user, password, err
	}
	_, password, err = login()
	if info, unknown := os.Stat(file); err == nil && unknown == nil && !info.Mode().IsRegular() {
		return rpc.Password(s.user, password), nil // a pipe gives the password only once
	}
	return login, err
}

// nameVariables adds to an error about TLS the names of the environment variables that were used.
// The user may have forgotten that they are set.
func (s *Flags) nameVariables(err error) error {
	var names []string
	for _, flag := range tlsFlags {
		if name := cli.Origin(s.set, flag); name != "--"+flag {
			names = append(names, "$"+name)
		}
	}
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("%w (see %s)", err, strings.Join(names, ", "))
}

// CAFile returns the file of --tls-ca, or "".
func (s *Flags) CAFile() string { return s.files.CA }
