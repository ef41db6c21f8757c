package clients

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// tokenLife leaves clients time for a renewal, which they begin after 80 % of it.
const tokenLife = 15 * time.Second

// issuer hands out tokens of 8 KiB for admin. It does not use the nodes' JOSE library.
type issuer struct {
	*httptest.Server
	t    *testing.T
	file string // has a recent token

	mu   sync.Mutex
	keys []*rsa.PrivateKey // the last one signs
}

var base64URL = base64.RawURLEncoding.EncodeToString

func keyID(k *rsa.PrivateKey) string { return base64URL(k.N.Bytes()[:9]) }

func newIssuer(t *testing.T) (*issuer, *processtest.Cluster) {
	t.Parallel()
	i := &issuer{t: t, file: filepath.Join(t.TempDir(), "token")}
	i.rotate()
	i.Server = httptest.NewServer(i)
	t.Cleanup(i.Close)
	s := processtest.PasswordSetup(t)
	s.Every = append(s.Every, "--sasl-plain-without-tls", "--oauth-issuer", i.URL, "--oauth-audience", "reprise", "--oauth-jwks-url", i.URL+"/keys")
	c := newCluster(t, s)
	c.Command("topic", "create", topic)
	i.writeFile()
	return i, c
}

func (i *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == "/token" {
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer"}`, i.token())
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	var keys []string
	for _, k := range i.keys {
		keys = append(keys, fmt.Sprintf(`{"kty":"RSA","kid":%q,"n":%q,"e":"AQAB"}`, keyID(k), base64URL(k.N.Bytes())))
	}
	fmt.Fprintf(w, `{"keys":[%s]}`, strings.Join(keys, ","))
}

// rotate adds a key, and keeps only the one before it.
func (i *issuer) rotate() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(i.t, err)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = append(i.keys[max(0, len(i.keys)-1):], key)
}

func (i *issuer) token() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	key, now := i.keys[len(i.keys)-1], time.Now()
	signed := base64URL(fmt.Appendf(nil, `{"alg":"RS256","kid":%q}`, keyID(key))) + "." + base64URL(fmt.Appendf(nil,
		`{"iss":%q,"aud":"reprise","sub":"admin","iat":%d,"exp":%d,"groups":%q}`, i.URL, now.Unix(), now.Add(tokenLife).Unix(), strings.Repeat("g", 6<<10)))
	digest := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])
	if err != nil {
		i.t.Error(err)
	}
	return signed + "." + base64URL(signature)
}

func (i *issuer) writeFile() { check(i.t, os.WriteFile(i.file, []byte(i.token()+"\n"), 0o600)) }

// relayLines feeds lines to the first command, and expects each from the last, while tokens expire and the keys
// rotate twice. No node may refuse a token or end a Kafka session meanwhile.
func (i *issuer) relayLines(c *processtest.Cluster, commands ...*exec.Cmd) {
	t := i.t
	input, err := commands[0].StdinPipe()
	check(t, err)
	var all []*processtest.Process
	for _, command := range commands {
		all = append(all, processtest.Launch(t, filepath.Join(t.TempDir(), "log"), command))
	}
	relay := func() {
		line := rand.Text()
		fmt.Fprintln(input, line)
		c.Await("the line", func() error {
			time.Sleep(300 * time.Millisecond)
			i.writeFile()
			if last := all[len(all)-1]; !strings.Contains(last.Printed(), line) {
				return errors.New(all[0].LastLines(20) + last.LastLines(20))
			}
			return nil
		})
	}
	relay()
	for range 2 {
		i.rotate()
		for end := time.Now().Add(tokenLife * 3 / 2); time.Now().Before(end); {
			relay()
		}
	}
	for _, n := range c.Nodes {
		for line := range strings.Lines(n.Process.Printed()) {
			if strings.Contains(line, "eyJ") || strings.Contains(line, "level=WARN") && strings.Contains(line, "token") {
				t.Errorf("%v logs %s", n, line)
			}
		}
	}
}

func (i *issuer) properties(c *processtest.Cluster, lines ...string) string {
	return properties(c, append(lines, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url="+i.URL+"/token")...)
}

func TestOAuthWithJava(t *testing.T) {
	j := newJava(t)
	i, c := newIssuer(t)
	const classes = "org.apache.kafka.common.security.oauthbearer."
	login := i.properties(c, "sasl.login.callback.handler.class="+classes+"OAuthBearerLoginCallbackHandler",
		"sasl.jaas.config="+classes+`OAuthBearerLoginModule required extension_logicalCluster="a";`,
		"sasl.oauthbearer.client.credentials.client.id=admin", "sasl.oauthbearer.client.credentials.client.secret=secret")
	tool := func(class string, args ...string) *exec.Cmd {
		command := j.tool(class, c.Bootstrap(), append(args, "--topic", topic, "--command-config", login)...)
		command.Args = slices.Insert(command.Args, 1, "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+i.URL+"/token")
		return command
	}
	i.relayLines(c, tool("ConsoleProducer"), tool("consumer.ConsoleConsumer", "--from-beginning", "--group", group))
}

func TestOAuthWithLibrdkafka(t *testing.T) {
	path := "PYTHONPATH=" + installed(t, "python")
	i, c := newIssuer(t)
	command := exec.Command("python3", "testdata/oauth.py", topic, i.properties(c, "sasl.oauthbearer.method=oidc",
		"sasl.oauthbearer.client.id=admin", "sasl.oauthbearer.client.secret=secret", "sasl.oauthbearer.extensions=logicalCluster=a"))
	command.Env = append(os.Environ(), path)
	i.relayLines(c, command)
}

func TestOAuthWithOurCommands(t *testing.T) {
	onlyByMakeClients(t)
	i, c := newIssuer(t)
	c.Setup.Command = []string{"--token-file", i.file}
	i.relayLines(c, c.CommandOf(processtest.Reprise, "produce", "--topic", topic),
		c.CommandOf(processtest.Reprise, "consume", "--topic", topic, "--group", group, "--from", "earliest"))
}

func TestOAuthWithVerify(t *testing.T) {
	onlyByMakeClients(t)
	processtest.Simulator.Path(t) // the build may take longer than a token lasts
	i, c := newIssuer(t)
	p := processtest.Simulator.Start(t, filepath.Join(c.Folder, "verify.log"), "verify", "--bootstrap", c.Bootstrap(), "--workloads", "log",
		"--for", (tokenLife * 3 / 2).String(), "--out", c.Folder, "--token-file", i.file, "--sasl-mechanism", "OAUTHBEARER")
	for i.rotate(); p.Running(); time.Sleep(time.Second) {
		i.writeFile()
	}
	if p.Wait() != 0 {
		t.Error(p.Printed())
	}
}

// Java and librdkafka can make unsigned tokens by themselves. Both show why they are refused.
func TestOAuthRefusesUnsignedTokens(t *testing.T) {
	j, path := newJava(t), "PYTHONPATH="+installed(t, "python")
	i, c := newIssuer(t)
	python := exec.Command("python3", "testdata/oauth.py", topic, i.properties(c, "enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal=admin"))
	python.Env, python.Stdin = append(os.Environ(), path), strings.NewReader("line\n")
	topics := j.tool("TopicCommand", c.Bootstrap(), "--list", "--command-config", i.properties(c,
		`sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="admin";`))
	for _, command := range []*exec.Cmd{python, topics} {
		p := processtest.Launch(t, filepath.Join(t.TempDir(), "log"), command)
		c.Await("the refusal", func() error {
			if !strings.Contains(p.Printed(), "the token is not signed") {
				return errors.New(p.LastLines(10))
			}
			return nil
		})
	}
}
