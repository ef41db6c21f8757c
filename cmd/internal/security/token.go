package security

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// maxTokenFileBytes is far above the size of any token.
const maxTokenFileBytes = 1 << 20

// Token returns a source that reads --token-file at each call, or nil if the client uses no token. Between
// --token-file and --user, a flag overrides the other's variable.
func (s *Flags) Token() (rpc.TokenSource, error) {
	switch {
	case s.tokenFile == "":
		return nil, nil
	case s.user != "" && s.set.Changed("user") == s.set.Changed("token-file"):
		return nil, cli.Usagef("%s and %s are two ways to log in; give one", cli.Origin(s.set, "user"), cli.Origin(s.set, "token-file"))
	case s.user != "" && s.set.Changed("user"):
		return nil, nil
	}
	first, err := readToken(s.tokenFile)
	if named := (*fs.PathError)(nil); errors.As(err, &named) {
		err = named.Err // the path may be a token that was given in place of its file
	}
	if err != nil {
		return nil, cli.Usagef("%s: %v; name a file that has only the token", cli.Origin(s.set, "token-file"), err)
	}
	if info, err := os.Stat(s.tokenFile); err == nil && !info.Mode().IsRegular() {
		return func(context.Context) (string, error) { return first, nil }, nil // a pipe can be read only once
	}
	var latest atomic.Pointer[string]
	latest.Store(&first)
	return func(context.Context) (string, error) {
		// A file is empty while it is rewritten. The former token then stays in use.
		if token, err := readToken(s.tokenFile); err == nil {
			latest.Store(&token)
		}
		return *latest.Load(), nil
	}, nil
}

func readToken(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), maxTokenFileBytes))
	switch token := strings.TrimSpace(string(text)); {
	case err != nil:
		return "", err
	case token == "":
		return "", errors.New("the file is empty")
	case strings.ContainsAny(token, "\" \n"):
		return "", errors.New("the file has quotes, spaces or several lines")
	default:
		return token, nil
	}
}
