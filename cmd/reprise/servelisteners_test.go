package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// --check opens no port.
func TestListenerFlags(t *testing.T) {
	enterSecrets(t)
	const (
		two    = "--listen 127.0.0.1:1,127.0.0.1:2 "
		beyond = "--listen 0.0.0.0:1 --advertise 127.0.0.1:1 --join 127.0.0.1:2 "
		files  = "--tls-cert node.pem --tls-key node.key "
		auth   = "--auth --peer-secret-file peer.secret "
	)
	for flags, says := range map[string]string{
		two + "--listener-security PLAINTEXT":                                                                              "do not pair up",
		two + "--listener-security PLAINTEXT,PLAINTEXT --listener-key default":                                             "do not pair up",
		two + "--listener-security PLAINTEXT,TLS":                                                                          `"TLS" is not a protocol`,
		two + "--listener-security PLAINTEXT,":                                                                             "empty value",
		two + "--listener-security PLAINTEXT,PLAINTEXT+SASL_PLAINTEXT":                                                     "a + joins",
		two + "--listener-security PLAINTEXT,SASL_PLAINTEXT":                                                               "needs --auth",
		two + "--listener-security PLAINTEXT,SSL":                                                                          "needs --tls-cert",
		two + "--listener-client-auth none,none":                                                                           "belong to --listener-security",
		two + files + "--listener-security plaintext,ssl":                                                                  "",
		two + files + "--listener-security PLAINTEXT,PLAINTEXT":                                                            "no listener would use the TLS files",
		two + files + "--listener-security SSL,SSL --listener-client-auth none,optional":                                   "is not a mode",
		two + files + "--listener-security SSL,SSL --listener-client-auth none,required":                                   "needs --tls-ca",
		two + files + "--listener-security PLAINTEXT,SSL --listener-client-auth required,none":                             "has no certificates",
		two + files + "--listener-security SSL,SSL --listener-cert default,server.pem":                                     "belong together",
		two + files + "--listener-security SSL,SSL --schema-registry-listener 3":                                           "from 1 to 2",
		two + files + "--listener-security PLAINTEXT,SSL --schema-registry 127.0.0.1:3":                                    "the listeners differ",
		two + files + "--tls-ca ca.pem --listener-security SSL,SSL --listener-client-auth none,requested":                  "needs --auth",
		two + files + "--listener-security SSL,SSL --listener-cert default,expired.pem --listener-key default,expired.key": "has expired",
		two + files + "--listener-security SSL,SSL --listener-cert default,server.pem --listener-key default,server.key":   "",

		// Nodes cannot know each other by certificates that the first listener does not ask for.
		two + files + "--tls-ca ca.pem --auth --super-users User:CN=node --listener-security PLAINTEXT,SSL":                           "nodes have to know each other",
		two + files + "--tls-ca ca.pem --auth --super-users User:CN=node --listener-security SSL,PLAINTEXT":                           "",
		two + files + auth + "--listener-security SASL_PLAINTEXT,SASL_SSL --schema-registry 127.0.0.1:3 --schema-registry-listener 1": "needs TLS",
		two + auth + "--listener-security PLAINTEXT,PLAINTEXT --schema-registry 0.0.0.0:3":                                            "--insecure",
		two + "--peer-auth optional": "belongs to --auth",
		two + "--peer-auth none":     "is not a mode",

		beyond + auth + "--listener-security SASL_PLAINTEXT":                      "",
		beyond + auth + "--listener-security PLAINTEXT":                           "--insecure",
		beyond + auth + "--listener-security PLAINTEXT --insecure":                "",
		beyond + auth + files + "--listener-security SSL":                         "--insecure",
		beyond + auth + files + "--listener-security PLAINTEXT+SASL_SSL":          "--insecure",
		beyond + auth + "--listener-security SASL_PLAINTEXT --peer-auth optional": "--insecure",
		beyond + files + "--tls-ca ca.pem --listener-security SSL":                "",
	} {
		got := call(t.Context(), nil, strings.Fields("serve --check --data data --init "+flags)...)
		if (got.code == 0) != (says == "") || !strings.Contains(got.says, says) {
			t.Errorf("%s: exit code %d, %q; want %q", flags, got.code, got.says, says)
		}
	}
}

func TestListenersOfTheGuide(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/security.md")
	if err != nil {
		t.Fatal(err)
	}
	settings := regexp.MustCompile("(?s)\n## Listeners\n.*?```yaml\n(.*?)```").FindSubmatch(page)[1]
	enterSecrets(t)
	saveText(t, "reprise.yaml", strings.ReplaceAll(string(settings), "public.", "server."))
	wantChecked(t, "serve", "--config", "reprise.yaml", "--data", "data", "--join", "127.0.0.1:1", "--advertise", "127.0.0.1:9092,127.0.0.1:9094")
}
